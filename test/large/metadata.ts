import { writeFile } from 'node:fs/promises';
import { fill } from '../bench/scale/fill.ts';
import { AgedCluster } from './aged-cluster.ts';
import type { Job } from './job.ts';

/** `fill` puts 1,000 files into each directory. */
const DIRECTORIES_PER_SNAPSHOT = 10;
const CHURNED_DIRECTORIES = 10;

/** One server with empty files, a snapshot for each 10,000, and removed files in its history. */
export const METADATA: Job = {
  name: 'metadata',
  size: 1_000_000,
  unit: 'files',
  peakMibMax: 1_024,
  async *run(size) {
    await using cluster = await AgedCluster.make(1);
    const { root } = cluster.group;
    yield await cluster.step('commit the files', () =>
      cluster.withClient((client) =>
        fill(client, size, async (at) => {
          if (at % DIRECTORIES_PER_SNAPSHOT === 0) await client.snapshots.take(`s${at}`, `/d${at}`, false);
        }),
      ),
    );
    // The snapshots keep a tenth of these.
    const churned = Array.from({ length: CHURNED_DIRECTORIES }, (_, at) => `//d${at}`);
    yield await cluster.command('remove 10,000 files', 'rm', '-r', ...churned);
    yield await cluster.command('gc --history 0', 'gc', '--history', '0');
    await cluster.stop();
    yield await cluster.step('start', () => cluster.start());
    yield await cluster.rest();
    const backUp = (name: string) =>
      cluster.command(name, 'backup', 'create', `${root}/place`, '--path', '//');
    yield await backUp('first backup');
    await writeFile(`${root}/change`, 'a change');
    await cluster.run('put', `${root}/change`, `//d${CHURNED_DIRECTORIES}/change`);
    await cluster.run('gc', '--history', '0');
    yield await backUp('backup of one change');
    yield await cluster.command('fsck --fast', 'fsck', '--fast');
  },
};
