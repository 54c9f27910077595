import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { concatBytes } from '../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { O_RDONLY, O_RDWR } from '../../src/base/posix.ts';
import { Vfs } from '../../src/client/vfs/vfs.ts';
import type { FileHandle } from '../../src/ports/file-system.ts';
import { type BlockMap, MemoryBlockService } from '../support/blocks/memory-block-service.ts';
import { orLong } from '../support/long.ts';
import { MetaCluster } from '../support/meta/meta-cluster.ts';
import { bytes, ROOT, SMALL, text } from '../support/mount/vfs-fixture.ts';

const MOUNTS = 2;
const FILES = 2;
const LENGTH = 40;

/**
 * A mount whose kernel keeps the pages of open files. The kernel sends no request for a page that
 * it has. So only an invalidation can tell it about a change.
 */
class MountWithPages {
  readonly vfs: Vfs;
  readonly #handles = new Map<Ino, FileHandle>();
  readonly #pages = new Map<Ino, string>();

  constructor(vfs: Vfs) {
    this.vfs = vfs;
    vfs.onInvalidate((invalidations) => {
      for (const { ino, data } of invalidations) if (data) this.#pages.delete(ino);
    });
  }

  async open(name: string): Promise<Ino> {
    const ino = (await this.vfs.lookup(ROOT, ROOT_INO, bytes(name))).ino as Ino;
    const { handle, keepCache } = await this.vfs.open(ROOT, ino, O_RDWR);
    if (!keepCache) this.#pages.delete(ino);
    this.#handles.set(ino, handle);
    return ino;
  }

  async close(ino: Ino): Promise<void> {
    const handle = this.#handle(ino);
    this.#handles.delete(ino);
    await this.vfs.flush(ROOT, ino, handle);
    await this.vfs.release(ino, handle);
  }

  async read(ino: Ino): Promise<string> {
    const page = this.#pages.get(ino);
    if (page !== undefined) return page;
    const read = text(concatBytes(await this.vfs.read(ROOT, ino, this.#handle(ino), 0, LENGTH)));
    this.#pages.set(ino, read);
    return read;
  }

  async write(ino: Ino, content: string): Promise<void> {
    const handle = this.#handle(ino);
    await this.vfs.write(ROOT, ino, handle, 0, bytes(content));
    this.#pages.set(ino, content);
    await this.vfs.fsync(ROOT, ino, handle, false);
  }

  #handle(ino: Ino): FileHandle {
    const handle = this.#handles.get(ino);
    assert(handle !== undefined);
    return handle;
  }
}

const step = fc.record({
  do: fc.oneof(
    // `make` has the directory delegated to the mount.
    { weight: 20, arbitrary: fc.constantFrom('read', 'read', 'write', 'chmod', 'make', 'reopen', 'wait') },
    // Ends the lease, and the stream on which the leader tells of changes. It is rare, because the
    // kernel loses all pages then.
    { weight: 1, arbitrary: fc.constant('disconnect') },
  ),
  mount: fc.nat(MOUNTS - 1),
  file: fc.nat(FILES - 1),
  waitMs: fc.nat(2500),
});
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

async function run(steps: readonly Step[]): Promise<void> {
  const cluster = new MetaCluster({ latencyMs: () => 1 });
  const { timers, logger } = cluster;
  const blocks: BlockMap = new Map();
  const metas = Array.from({ length: MOUNTS }, (_, i) => cluster.client(`m${i}`, { worksAhead: true }));
  const mounts = metas.map(
    (meta) =>
      new MountWithPages(new Vfs({ meta, blocks: new MemoryBlockService(blocks), timers, logger }, SMALL)),
  );
  const wait = <T>(work: Promise<T>): Promise<T> => timers.resolve(work);
  const contents: string[] = [];
  const inos: Ino[] = [];
  let writes = 0;
  const next = (): string => `${++writes}`.padEnd(LENGTH, '.');
  for (let i = 0; i < FILES; i++) {
    const { vfs } = mounts[0]!;
    const { attr, handle } = await wait(vfs.create(ROOT, ROOT_INO, bytes(`f${i}`), 0o644, O_RDONLY));
    await wait(vfs.release(attr.ino as Ino, handle));
    for (const each of mounts) inos[i] = await wait(each.open(`f${i}`));
    contents[i] = next();
    await wait(mounts[0]!.write(inos[i]!, contents[i]!));
  }
  for (const [at, { do: what, mount, file, waitMs }] of steps.entries()) {
    const user = mounts[mount]!;
    const ino = inos[file]!;
    switch (what) {
      case 'read':
        assert.equal(await wait(user.read(ino)), contents[file], `step ${at}`);
        break;
      case 'write':
        contents[file] = next();
        await wait(user.write(ino, contents[file]!));
        break;
      case 'chmod':
        await wait(user.vfs.setattr(ROOT, ino, { mode: 0o600 + (at % 64) }));
        break;
      case 'reopen':
        await wait(user.close(ino));
        await wait(user.open(`f${file}`));
        break;
      case 'make':
        await wait(user.vfs.mkdir(ROOT, ROOT_INO, bytes(`d${at}`), 0o755));
        break;
      case 'wait':
        await timers.advance(waitMs);
        break;
      case 'disconnect':
        cluster.network.breakStreams(`m${mount}`);
        break;
    }
  }
  for (const { vfs } of mounts) await wait(vfs.close());
  for (const meta of metas) await wait(meta.close());
}

describe('the pages that the kernel keeps of an open file', () => {
  it('never show a state before the last fsync of another mount', async () => {
    await fc.assert(fc.asyncProperty(fc.array(step, { maxLength: 40, size: 'max' }), run), {
      includeErrorInReport: true,
      // For a long search: MODEL_RUNS=100000 and another MODEL_SEED.
      numRuns: Number(process.env['MODEL_RUNS'] ?? orLong(70, 200)),
      seed: Number(process.env['MODEL_SEED'] ?? 20_261_223),
    });
  });
});
