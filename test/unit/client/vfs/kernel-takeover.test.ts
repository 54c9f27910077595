import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { concatBytes } from '../../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDONLY, O_RDWR } from '../../../../src/base/posix.ts';
import { KernelCache } from '../../../../src/client/vfs/kernel-cache.ts';
import { RECORDED_REPLIES_MAX } from '../../../../src/client/vfs/listing-records.ts';
import { PastFiles } from '../../../../src/client/vfs/past/past-files.ts';
import { withPast } from '../../../../src/client/vfs/past/with-past.ts';
import { withSquash } from '../../../../src/client/vfs/squash/with-squash.ts';
import { Vfs } from '../../../../src/client/vfs/vfs.ts';
import type { FileSystem, KernelControl, OpContext } from '../../../../src/ports/file-system.ts';
import type { MetaService } from '../../../../src/ports/meta-service.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import {
  bytes,
  Cluster,
  errnoOf,
  HandTimers,
  ROOT,
  recordingLogger,
  text,
  USER,
} from '../../../support/mount/vfs-fixture.ts';
import { WorkerMemory } from '../../../support/mount/worker-memory.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const NAMES = Array.from({ length: 40 }, (_, at) => `ä${at + 10}`);
const KERNEL: KernelControl = {
  canEvict: () => true,
  evict: async () => {},
  forgotten: () => {},
  queuedPages: () => undefined,
  isInherited: () => true,
};

/** The workers of one mount, one after another. */
class Workers<T> {
  current: T;
  #memory = new WorkerMemory(new HandTimers());
  readonly #start: (memory: WorkerMemory) => T;

  constructor(start: (memory: WorkerMemory) => T) {
    this.#start = start;
    this.current = start(this.#memory);
  }

  kill(): T {
    this.#memory = this.#memory.afterKill();
    this.current = this.#start(this.#memory);
    return this.current;
  }

  call(number: number): OpContext {
    return { ...ROOT, call: this.#memory.intents.calls.begin(number) };
  }
}

async function walk(files: FileSystem, path: string, ctx = ROOT): Promise<Ino> {
  let ino = ROOT_INO;
  for (const name of path.split('/')) ino = (await files.lookup(ctx, ino, bytes(name))).ino as Ino;
  return ino;
}

/** A kill comes before and after each reply. The kernel takes only a part of each reply. */
async function* listUnderKills(workers: Workers<FileSystem>, ino: Ino): AsyncGenerator<string> {
  const handle = await workers.current.opendir(ROOT, ino);
  for (let cookie: number | undefined = 0; cookie !== undefined; ) {
    await workers.kill().readdir(ROOT, ino, handle, cookie, 9, false);
    const entries: Awaited<ReturnType<FileSystem['readdir']>> = (
      await workers.kill().readdir(ROOT, ino, handle, cookie, 9, false)
    ).slice(0, 6);
    yield* entries.map(({ name }) => text(name)).filter((name) => !name.startsWith('.'));
    cookie = entries.at(-1)?.cookie;
  }
  await workers.current.releasedir(ino, handle);
}

describe('a listing, when the worker is killed', () => {
  async function scene() {
    const cluster = new Cluster();
    const other = cluster.mount().vfs;
    for (const name of NAMES) await other.mknod(ROOT, ROOT_INO, bytes(name), 0o100644, 0);
    const [blocks, logger] = [new MemoryBlockService(), recordingLogger([])];
    const workers = new Workers<FileSystem>(
      ({ intents, timers }) => new Vfs({ meta: cluster.meta.client(), blocks, logger, timers, intents }),
    );
    return { other, workers };
  }

  it('has each name once, while its program renames them', async () => {
    const { other, workers } = await scene();
    const rest = [...NAMES];
    for await (const name of listUnderKills(workers, ROOT_INO)) {
      assert.equal(name, rest.shift());
      await other.rename(ROOT, ROOT_INO, bytes(name), ROOT_INO, bytes(`ö${name}`), 0);
    }
    assert.deepEqual(rest, []);
  });

  it('goes back to a recent position, and refuses an older one', async () => {
    const { workers } = await scene();
    const handle = await workers.current.opendir(ROOT, ROOT_INO);
    const read = (cookie: number, limit = 1) =>
      workers.current.readdir(ROOT, ROOT_INO, handle, cookie, limit, false);
    const cookies = [(await read(0, 3))[2]!.cookie];
    for (let i = 0; i <= RECORDED_REPLIES_MAX; i++) cookies.push((await read(cookies.at(-1)!))[0]!.cookie);
    workers.kill();
    assert.equal(text((await read(cookies[1]!))[0]!.name), NAMES[2]);
    assert.equal(await errnoOf(read(cookies[0]!)), 'EINVAL');
  });
});

describe('.snapshots, when the worker is killed', () => {
  function run(test: (workers: Workers<FileSystem>) => Promise<void>): Promise<void> {
    const cluster = new MetaCluster();
    const { timers, logger } = cluster;
    const meta = cluster.client('mount');
    const serve = (meta: MetaService) => new Vfs({ meta, blocks: new MemoryBlockService(), timers, logger });
    const present = serve(meta);
    const parts = { present, serve, snapshots: meta.snapshots, clock: timers };
    const machine = { isMakingName: async () => false, workingDirectories: async () => [] };
    const workers = new Workers<FileSystem>(({ intents }) => {
      const past = new PastFiles(
        { ...parts, ...machine, intents, userOf: (caller) => ({ ...caller, groups: () => [] }) },
        { firstSlot: 7, hidesPrivileges: () => true },
      );
      return withPast(present, past, bytes('.snapshots'));
    });
    const fill = async (): Promise<void> => {
      const { results } = await meta.commit(NAMES.map((name) => op.mkfile(ROOT_INO, name)));
      await meta.commit([op.write(results[0]!.ino, [op.inline(0, 'old')])]);
      await meta.snapshots.take('s', '/', false);
      await meta.commit([op.write(results[0]!.ino, [op.inline(0, 'new')])]);
    };
    return timers.resolve(fill().then(() => test(workers)));
  }

  it('keeps its numbers and open files, until the kernel forgets them', () =>
    run(async (workers) => {
      const top = await walk(workers.current, '.snapshots/s');
      const ino = (await workers.kill().lookup(ROOT, top, bytes(NAMES[0]!))).ino as Ino;
      const { handle } = await workers.current.open(workers.call(2), ino, O_RDONLY);
      const files = workers.kill();
      assert.equal((await files.open(workers.call(2), ino, O_RDONLY)).handle, handle);
      assert.equal(text(concatBytes(await files.read(ROOT, ino, handle, 0, 9))), 'old');
      assert.equal(await walk(files, '.snapshots/s'), top);
      await files.release(ino, handle);
      files.forget(top, 2);
      assert.equal((await workers.kill().getattr(ROOT, ino)).size, 3);
      workers.current.forget(ino, 1);
      assert.equal(await errnoOf(workers.kill().getattr(ROOT, ino)), 'ESTALE');
    }));

  it('continues its listings', () =>
    run(async (workers) => {
      for (const [path, expected] of [
        ['.snapshots', ['s']],
        ['.snapshots/s', NAMES],
      ] as const) {
        const names: string[] = [];
        for await (const name of listUnderKills(workers, await walk(workers.current, path))) names.push(name);
        assert.deepEqual(names, expected);
      }
    }));

  it('still leads to the real directory that has replaced it', () =>
    run(async (workers) => {
      const list = await walk(workers.current, '.snapshots');
      const { ino } = await workers.current.mkdir(ROOT, list, bytes('made'), 0o755);
      assert.equal((await workers.kill().lookup(ROOT, list, bytes('made'))).ino, ino);
    }));
});

describe('a squashed root, when the worker is killed', () => {
  async function scene() {
    const { vfs } = new Cluster().mount();
    const closed = (await vfs.mkdir(USER, ROOT_INO, bytes('closed'), 0o700)).ino as Ino;
    const inner = (await vfs.mkdir(USER, closed, bytes('inner'), 0o777)).ino as Ino;
    const workers = new Workers(() =>
      withSquash(vfs, () => ({ users: 'root', uid: 99, gid: 99 }), { known: vfs, groupsOf: () => [] }),
    );
    return { vfs, closed, inner, workers };
  }

  it('may find a directory that the kernel knows, but never use it', async () => {
    const { inner, workers } = await scene();
    workers.kill().useKernel?.(KERNEL);
    assert.equal(await walk(workers.current, 'closed/inner'), inner);
    assert.equal(await errnoOf(workers.kill().opendir(ROOT, inner)), 'EACCES');
  });

  it('passes the checks of an admitted call again, except those of an open', async () => {
    const { vfs, closed, workers } = await scene();
    const ino = (await vfs.mknod(USER, closed, bytes('f'), 0o100600, 0)).ino as Ino;
    workers.call(2).call!.record('another step', { results: [], touched: [] });
    const files = workers.kill();
    const admitted = workers.call(2);
    assert.equal(await errnoOf(files.open(admitted, ino, O_RDWR)), 'EACCES');
    assert.equal(await errnoOf(files.unlink(workers.call(4), closed, bytes('f'))), 'EACCES');
    await files.unlink(admitted, closed, bytes('f'));
  });
});

describe('an inherited file', () => {
  it('gets no first pages, and keeps no pages before an open has dropped them', () => {
    const kernel = new KernelCache(() => 0, ROOT_INO, true);
    kernel.control = KERNEL;
    kernel.lookedUp(5);
    assert.deepEqual(
      [kernel.opened(5, 1, 10), kernel.awaitsFirstPages(5, 1, 1), kernel.opened(5, 1, 11)],
      [false, false, false],
    );
    kernel.used(5, 10);
    assert.equal(kernel.opened(5, 1, 12), true);
  });
});
