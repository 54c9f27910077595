import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../src/base/async.ts';
import { concatBytes, EMPTY_BYTES, toHex } from '../../src/base/bytes.ts';
import { type BlockId, type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { CHUNK_SIZE_BYTES } from '../../src/base/limits.ts';
import { F_UNLCK, F_WRLCK } from '../../src/base/posix.ts';
import { isPacked } from '../../src/core/namespace/extents.ts';
import { RELATIVE_INO_MAX } from '../../src/core/namespace/limits.ts';
import { LOCK_END_MAX, rangeMessage } from '../../src/core/namespace/locks/ranges.ts';
import { LockOutcome, type Op, type SetLock } from '../../src/gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../src/ports/block-service.ts';
import { type InodeChange, type MetaService, PreconditionFailed } from '../../src/ports/meta-service.ts';
import * as op from '../support/namespace/namespace-ops.ts';

const { bytes, text } = op;

/** Two clients of one cluster. `a` makes the changes in the empty directory `home`. */
export interface MetaWorld {
  readonly a: MetaService;
  readonly b: MetaService;
  readonly home: Ino;
  /** The blocks into which `a` may pack. */
  readonly blocks: BlockService;
  /** Lets time pass until `work` is done. */
  run(work: Promise<void>): Promise<void>;
}

/** The inode that the first operation of the same commit makes. */
const MADE = RELATIVE_INO_MAX;

const make = async (client: MetaService, ...ops: Op[]): Promise<Ino> =>
  (await client.commit(ops)).results[0]!.ino as Ino;

const makeFile = ({ a, home }: MetaWorld, name: string, content: string): Promise<Ino> =>
  make(a, op.mkfile(home, name), op.write(MADE, [op.inline(0, content)]));

async function names(client: MetaService, directory: Ino): Promise<string[]> {
  const { entries } = await client.readdir(directory, EMPTY_BYTES, 100, false);
  return entries.map(({ name }) => text(name));
}

/** The bytes of the first chunk, without holes. */
async function content({ blocks }: MetaWorld, client: MetaService, ino: Ino): Promise<string> {
  const { chunks } = await client.getChunks(ino, 0, 1);
  const parts = (chunks[0]?.extents ?? []).map(async ({ blockId, blockOffset, length, inline }) =>
    blockId.length === 0
      ? inline
      : await blocks.read(toHex(blockId) as BlockId, { offset: blockOffset, length }),
  );
  return text(concatBytes(await Promise.all(parts)));
}

function lockOf(ino: Ino, type: number, ticket = 0): SetLock {
  return { ino, flock: false, owner: 1, range: rangeMessage(0n, LOCK_END_MAX), type, pid: 1, ticket };
}

async function lock(client: MetaService, value: SetLock): Promise<LockOutcome | undefined> {
  const { results } = await client.commit([{ body: { $case: 'setLock', value } }], { sameSession: true });
  return results[0]?.lock;
}

const CASES: Record<string, (world: MetaWorld) => Promise<void>> = {
  async 'both clients read the attributes that a commit has answered'({ a, b, home }) {
    const { touched } = await a.commit([op.mkdir(home, 'd'), op.mkfile(MADE, 'f')]);
    assert.equal(touched.length, 3);
    for (const client of [a, b]) {
      for (const { attr } of touched) {
        const { version, nlink, size, mtimeNsec } = await client.getattr(attr!.ino as Ino);
        assert.deepEqual({ ...attr, version, nlink, size, mtimeNsec }, { ...attr });
      }
    }
  },

  async 'a refused commit has the errno of its operation, and no effect'({ a, b, home }) {
    await make(a, op.mkfile(home, 'f'));
    await assert.rejects(a.commit([op.mkfile(home, 'g'), op.mkfile(home, 'f')]), { code: 'EEXIST' });
    await assert.rejects(a.commit([op.unlink(home, 'g')]), { code: 'ENOENT' });
    await assert.rejects(a.commit([op.rmdir(home, 'f')]), { code: 'ENOTDIR' });
    for (const client of [a, b]) assert.deepEqual(await names(client, home), ['f']);
  },

  async 'a precondition is judged after all changes that were answered'(world) {
    const { a } = world;
    const ino = await makeFile(world, 'f', 'one');
    const { version } = await a.getattr(ino);
    const preconditions = [{ body: { $case: 'inode' as const, value: { ino, version } } }];
    await a.commit([op.write(ino, [op.inline(0, 'two')])], { preconditions });
    await assert.rejects(a.commit([op.truncate(ino, 0)], { preconditions }), PreconditionFailed);
    assert.equal(await content(world, a, ino), 'two');
  },

  async 'reads of what does not exist'(world) {
    const { a, b, home } = world;
    const file = await makeFile(world, 'f', 'x');
    for (const client of [a, b]) {
      assert.equal(await client.lookup(home, bytes('none')), undefined);
      await assert.rejects(client.lookup(file, bytes('x')), { code: 'ENOTDIR' });
      await assert.rejects(client.getxattr(file, bytes('user.none')), { code: 'ENODATA' });
      await assert.rejects(client.getattr((2 ** 40) as Ino), { code: 'ESTALE' });
    }
  },

  async 'a directory is listed in pages, in byte order'({ a, b, home }) {
    for (const name of ['b', 'ä', 'a', 'B']) await make(a, op.mkfile(home, name));
    for (const client of [a, b]) {
      const first = await client.readdir(home, EMPTY_BYTES, 3, true);
      const rest = await client.readdir(home, first.entries.at(-1)!.name, 3, true);
      const entries = [...first.entries, ...rest.entries];
      assert.deepEqual([first.end, rest.end], [false, true]);
      assert.deepEqual(
        entries.map(({ name }) => text(name)),
        ['B', 'a', 'b', 'ä'],
      );
      for (const { ino, attr } of entries) assert.equal(attr?.ino, ino);
    }
  },

  async 'names follow links, renames and exchanges'({ a, b, home }) {
    const [f, d] = [await make(a, op.mkfile(home, 'f')), await make(a, op.mkdir(home, 'd'))];
    const g = await make(a, op.mkfile(d, 'g'));
    await a.commit([op.rename(home, 'f', d, 'g', op.RENAME_FLAGS.exchange)]);
    await a.commit([op.link(g, home, 'h'), op.rename(home, 'f', home, 'i')]);
    for (const client of [a, b]) {
      assert.deepEqual(await names(client, home), ['d', 'h', 'i']);
      assert.equal((await client.lookup(d, bytes('g')))?.ino, f);
      assert.equal((await client.lookup(home, bytes('i')))?.nlink, 2);
    }
  },

  async 'content follows writes, appends, holes and copies'(world) {
    const { a, b } = world;
    const [ino, source] = [await makeFile(world, 'f', 'abcdef'), await makeFile(world, 'g', 'XY')];
    assert.equal((await a.commit([op.append(ino, [op.inline(0, 'gh')])])).results[0]?.offset, 6);
    await a.commit([op.punch(ino, 0, 1), op.truncate(ino, 7)]);
    assert.equal((await a.commit([op.copyRange(source, 0, ino, 2, 100)])).results[0]?.length, 2);
    await a.commit([op.write(ino, [op.inline(3 * CHUNK_SIZE_BYTES, 'far')])]);
    for (const client of [a, b]) {
      assert.equal(await content(world, client, ino), 'bXYefg');
      assert.deepEqual([await client.nextChunk(ino, 1), await client.nextChunk(ino, 4)], [3, undefined]);
    }
  },

  async 'packable content reads the same, packed or not'(world) {
    const { a, b, home } = world;
    const texts = ['a', 'b', 'c'].map((letter) => letter.repeat(20_000));
    const inos: Ino[] = [];
    for (const each of texts) {
      const extent = { ...op.inline(0, each), packable: true };
      inos.push(await make(a, op.mkfile(home, each[0]!), op.write(MADE, [extent])));
    }
    const packs = a.packs(await a.getattr(inos[0]!));
    await a.durable();
    for (const client of [a, b]) {
      assert.deepEqual(await Promise.all(inos.map((ino) => content(world, client, ino))), texts);
    }
    const { chunks } = await b.getChunks(inos[0]!, 0, 1);
    assert.equal(chunks[0]?.extents.some(isPacked), packs);
  },

  async 'extended attributes are set, replaced and removed'({ a, b, home }) {
    const ino = await make(a, op.mkfile(home, 'f'), op.setXattr(MADE, 'user.b', bytes('1')));
    await a.listxattr(ino);
    await a.commit([op.setXattr(ino, 'user.a', bytes('2')), op.setXattr(ino, 'user.c', bytes('3'))]);
    await a.commit([op.setXattr(ino, 'user.b', bytes('4'))]);
    await a.commit([op.removeXattr(ino, 'user.c')]);
    for (const client of [a, b]) {
      assert.deepEqual((await client.listxattr(ino)).map(text), ['user.a', 'user.b']);
      assert.equal(text(await client.getxattr(ino, bytes('user.b'))), '4');
      assert.deepEqual((await client.getxattrs([home, ino], bytes('user.a'))).map(text), ['', '2']);
    }
  },

  async 'a client that watches an inode hears of its change before the commit is answered'(world) {
    const { a, b } = world;
    const ino = await makeFile(world, 'f', 'one');
    assert.equal(await content(world, b, ino), 'one');
    await b.getattr(ino);
    assert.ok(b.watches(ino));
    const heard: InodeChange[] = [];
    b.onChange((changes) => heard.push(...(changes ?? [])));
    await a.commit([op.write(ino, [op.inline(0, 'two')])]);
    assert.ok(heard.some((change) => change.ino === ino));
    assert.equal(await content(world, b, ino), 'two');
  },

  async 'appends of two clients follow each other'(world) {
    const { a, b } = world;
    const ino = await makeFile(world, 'f', '0');
    for (const [at, client] of [a, b, a, b].entries()) {
      const { results } = await client.commit([op.append(ino, [op.inline(0, `${at + 1}`)])]);
      assert.equal(results[0]?.offset, at + 1);
    }
    assert.equal(await content(world, a, ino), '01234');
  },

  async 'statfs counts all changes that were answered'(world) {
    const before = await world.a.statfs();
    await makeFile(world, 'f', 'four');
    const { inodes, logicalBytes } = await world.a.statfs();
    assert.deepEqual([inodes, logicalBytes], [before.inodes + 1, before.logicalBytes + 4]);
  },

  async 'a lock excludes the other client, whose waiting request gets it next'(world) {
    const { a, b } = world;
    const ino = await makeFile(world, 'f', 'x');
    const granted = deferred();
    b.onLocks((event) => event.type === 'granted' && event.ticket === 7 && granted.resolve());
    assert.equal(await lock(a, lockOf(ino, F_WRLCK)), LockOutcome.GRANTED);
    assert.equal((await a.getLock({ ...lockOf(ino, F_WRLCK), owner: 2 }))?.ownSession, true);
    assert.equal((await b.getLock(lockOf(ino, F_WRLCK)))?.ownSession, false);
    assert.equal(await lock(b, lockOf(ino, F_WRLCK)), LockOutcome.REFUSED);
    assert.equal(await lock(b, lockOf(ino, F_WRLCK, 7)), LockOutcome.WAITING);
    assert.equal(await b.lockWaits(ino, 7), true);
    await lock(a, lockOf(ino, F_UNLCK));
    await granted.promise;
    assert.equal(await b.lockWaits(ino, 7), false);
    assert.equal(await lock(a, lockOf(ino, F_WRLCK)), LockOutcome.REFUSED);
  },

  async 'close keeps the answered changes, releases the locks, and ends all calls'(world) {
    const { a, b } = world;
    const ino = await makeFile(world, 'f', 'kept');
    await lock(a, lockOf(ino, F_WRLCK));
    await a.close();
    assert.equal(await content(world, b, ino), 'kept');
    assert.equal(await lock(b, lockOf(ino, F_WRLCK)), LockOutcome.GRANTED);
    await assert.rejects(a.commit([op.unlink(world.home, 'f')]), { code: 'EIO' });
    await assert.rejects(a.getattr(ROOT_INO), { code: 'EIO' });
  },

  async 'a call that is interrupted before it waits has no effect'({ a, b, home }) {
    const signal = AbortSignal.abort();
    const preconditions = [
      { body: { $case: 'dentry' as const, value: { parent: home, name: bytes('f'), ino: 0 } } },
    ];
    await assert.rejects(a.commit([op.mkfile(home, 'f')], { preconditions, signal }), { code: 'EINTR' });
    await assert.rejects(b.statfs(signal), { code: 'EINTR' });
    assert.deepEqual(await names(b, home), []);
  },
};

/** The contract of MetaService. */
export function metaServiceContract(name: string, open: () => Promise<MetaWorld>): void {
  describe(`MetaService: ${name}`, () => {
    for (const [title, body] of Object.entries(CASES)) {
      it(title, async () => {
        const world = await open();
        await world.run(body(world).finally(() => Promise.all([world.a.close(), world.b.close()])));
      });
    }
  });
}
