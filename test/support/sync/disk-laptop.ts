import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { Files } from '../../../src/client/files/files.ts';
import type { SyncedEntry } from '../../../src/sync/entries.ts';
import { FolderSync, type SyncOptions, type SyncResult } from '../../../src/sync/sync.ts';
import type { Cluster } from '../mount/vfs-fixture.ts';
import { DiskFixture } from './disk-fixture.ts';
import { MemoryMap } from './memory-map.ts';

const GIT_ENVIRONMENT = {
  PATH: process.env.PATH,
  GIT_CONFIG_GLOBAL: '/dev/null',
  GIT_CONFIG_NOSYSTEM: '1',
  GIT_AUTHOR_NAME: 'test',
  GIT_AUTHOR_EMAIL: 'test@example.org',
  GIT_COMMITTER_NAME: 'test',
  GIT_COMMITTER_EMAIL: 'test@example.org',
};

/** A real folder that is synced with the root of a cluster in memory. */
export class DiskLaptop extends DiskFixture {
  readonly index = new MemoryMap<SyncedEntry>();
  readonly #files: Files;

  constructor(t: TestContext, cluster: Cluster) {
    super(t);
    const { meta, vfs } = cluster.mount();
    this.#files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
  }

  write(name: string, content: string | Uint8Array): void {
    mkdirSync(path.dirname(this.at(name)), { recursive: true });
    writeFileSync(this.at(name), content);
  }

  sync(options: Partial<SyncOptions> = {}): FolderSync {
    const history = { continues: () => true, record: () => undefined };
    const components = {
      files: this.#files,
      local: this.open(),
      index: this.index,
      history,
      clock: this.clock,
    };
    return new FolderSync(components, { root: '', host: 'my laptop', ...options });
  }

  async run(): Promise<SyncResult> {
    const result = await this.sync().run();
    assert.deepEqual(result.problems, []);
    return result;
  }

  /** Runs git in the folder. Throws if it fails. */
  git(...args: string[]): string {
    return execFileSync('git', args, {
      cwd: this.root,
      env: GIT_ENVIRONMENT,
      encoding: 'utf8',
      stdio: 'pipe',
    });
  }
}
