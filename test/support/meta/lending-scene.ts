import assert from 'node:assert/strict';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { BUSY_MS } from '../../../src/client/meta/write-behind/policy/default-policy.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { bytes, mkdir, mkfile, text } from '../namespace/namespace-ops.ts';
import { type ClientChoices, MetaCluster } from './meta-cluster.ts';

/** A writer that holds the root directory, and a reader. */
export class LendingScene {
  latencyMs = 0.2;
  readonly cluster = new MetaCluster({ latencyMs: () => this.latencyMs });
  readonly timers = this.cluster.timers;
  readonly looks = this.cluster.count('looked');
  readonly reclaims = this.cluster.count('reclaim');
  writer!: MetaClient;
  reader!: MetaClient;

  static async start(
    prepare?: (cluster: MetaCluster) => void,
    writer: ClientChoices = {},
  ): Promise<LendingScene> {
    const scene = new LendingScene();
    const { cluster, timers } = scene;
    prepare?.(cluster);
    scene.writer = await cluster.leased('a', { worksAhead: true, ...writer });
    scene.reader = await cluster.leased('b', { worksAhead: true });
    await scene.make(mkdir(ROOT_INO, 'first'));
    await timers.until(() => scene.writer.mayKeepNames(ROOT_INO), 1000, 'a delegation');
    await timers.resolve(scene.writer.readdir(ROOT_INO, bytes(''), 100, true));
    return scene;
  }

  async make(op: Op): Promise<Ino> {
    return (await this.timers.resolve(this.writer.commit([op]))).results[0]!.ino as Ino;
  }

  /** Directories below the root with one file each. The writer is idle afterwards. */
  async tree(count: number): Promise<Ino[]> {
    const directories: Ino[] = [];
    for (let i = 0; i < count; i++) {
      directories.push(await this.make(mkdir(ROOT_INO, `d${i}`)));
      await this.make(mkfile(directories[i]!, 'f'));
    }
    await this.timers.resolve(Promise.all([this.writer.durable(), this.timers.sleep(2 * BUSY_MS)]));
    return directories;
  }

  async list(directory: Ino): Promise<string> {
    const { entries } = await this.timers.resolve(this.reader.readdir(directory, bytes(''), 1000, true));
    return entries.map(({ name }) => text(name)).join();
  }

  /** Makes a file, and asserts that the writer has not waited for a commit. */
  async makeAhead(directory: Ino, name: string): Promise<void> {
    const before = this.writer.stats().changesAhead;
    await this.make(mkfile(directory, name));
    assert.equal(this.writer.stats().changesAhead, before + 1);
  }
}
