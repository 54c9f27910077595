import assert from 'node:assert/strict';
import { Files } from '../../../src/client/files/files.ts';
import type { SyncedEntry } from '../../../src/sync/entries.ts';
import type { RemoteTree } from '../../../src/sync/remote-tree.ts';
import { FolderSync, type SyncOptions } from '../../../src/sync/sync.ts';
import { Cluster, type Mount } from '../mount/vfs-fixture.ts';
import { MemoryFolder } from './memory-folder.ts';
import { MemoryMap } from './memory-map.ts';

/** A folder in memory that is synced with `/shared` of a cluster in memory. */
export class Laptop {
  readonly folder = new MemoryFolder();
  readonly index = new MemoryMap<SyncedEntry>();
  readonly mount: Mount;
  files: Files;
  kept: RemoteTree | undefined;

  constructor(cluster: Cluster) {
    this.mount = cluster.mount();
    this.files = new Files({ meta: this.mount.meta, files: this.mount.vfs }, { uid: 0, gid: 0 });
  }

  sync(options: Partial<SyncOptions> = {}): FolderSync {
    const { files, folder: local, index, kept } = this;
    const history = { continues: () => true, record: () => undefined };
    return new FolderSync(
      { files, local, index, history, kept, clock: this.mount.timers },
      { root: '/shared', host: 'laptop', ...options },
    );
  }

  /** Runs the sync. Returns its steps as text, without those that change only the index. */
  async run(): Promise<string[]> {
    const { steps, problems } = await this.sync().run();
    assert.deepEqual(problems, []);
    const changes = steps.filter(({ action }) => action !== 'record' && action !== 'forget');
    return changes.map((step) => `${step.action} ${step.path}${'to' in step ? ` ${step.to}` : ''}`).sort();
  }
}

export async function laptops(): Promise<[Laptop, Laptop]> {
  const cluster = new Cluster();
  const first = new Laptop(cluster);
  await first.files.mkdir('/shared');
  return [first, new Laptop(cluster)];
}
