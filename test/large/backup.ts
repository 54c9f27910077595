import path from 'node:path';
import { ServerGroup } from '../support/processes/server-group.ts';
import { type Job, measured } from './job.ts';
import { addSyntheticBackups, SYNTHETIC } from './synthetic-place.ts';

/** The commands of a small cluster, whose place also has two large backups of another directory. */
export const BACKUP: Job = {
  name: 'backup',
  size: 300_000,
  unit: 'blocks',
  peakMibMax: 512,
  async *run(size) {
    const group = await ServerGroup.make(1);
    try {
      await group.start('s1', { flags: ['--replicas', '1'] }).ready();
      await group.healthy();
      const place = path.join(group.root, 'place');
      const backup = (name: string, command: string, ...args: string[]) =>
        measured(name, 'backup', command, place, ...args, '--servers', group.addresses());
      await backup('the first backup', 'create');
      const id = await addSyntheticBackups(place, size);
      yield await backup('create in a changed place', 'create');
      yield await backup('create, no change', 'create');
      yield await backup('verify --fast', 'verify', '--fast');
      yield await backup('verify', 'verify');
      yield await backup('prune', 'prune', '--keep', '1');
      const part = `${SYNTHETIC}/00000000`;
      yield await backup('restore a part', 'restore', '--backup', id, '--path', part, '--to', '/copy');
    } finally {
      await group.close();
    }
  },
};
