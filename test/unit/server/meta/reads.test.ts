import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../../src/base/errno.ts';
import { CHUNK_SIZE_BYTES } from '../../../../src/base/limits.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { LEASE_MARGIN_MS, LEASE_TTL_MS } from '../../../../src/server/meta/limits.ts';
import { isSettled, leaderFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf, type StubMetaClient, versionIn } from '../../../support/meta/stub-meta-client.ts';
import { MemoryKvStore } from '../../../support/namespace/memory-kv-store.ts';
import {
  blockId,
  bytes,
  inline,
  mkdir,
  mkfile,
  setAttr,
  setXattr,
  text,
  write,
} from '../../../support/namespace/namespace-ops.ts';

const ROOT = 1;

const getAttr = (client: StubMetaClient, ino: number) =>
  client.ask({ $case: 'getAttr', value: { ino } }, 'getAttr');
const lookup = (client: StubMetaClient, name: string, parent = ROOT) =>
  client.ask({ $case: 'lookup', value: { parent, name: bytes(name) } }, 'lookup');

async function setUp() {
  const fixture = await leaderFixture();
  const a = await fixture.client();
  const b = await fixture.client();
  return { fixture, replica: fixture.replica, timers: fixture.timers, a, b };
}

describe('reads', () => {
  it('lookup returns the inode and its directory, both with a lease', async () => {
    const { a, b } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    const found = await lookup(b, 'f');
    assert.equal(found.found, true);
    assert.equal(found.attr?.ino, ino);
    assert.equal(found.parentAttr?.ino, ROOT);
    assert.equal(found.leased, true);
    await a.commit([setAttr(ino, { mode: 0o600 })]);
    await a.commit([setAttr(ROOT, { mode: 0o700 })]);
    assert.deepEqual(
      b.recalls.map((r) => r.inodes.map((i) => i.ino)),
      [[ino], [ROOT]],
    );
  });

  it('readdir lists pages in byte order, and leases every inode with attributes', async () => {
    const { a, b } = await setUp();
    const inos = [];
    for (const name of ['b', 'a', 'c']) inos.push(inoOf(await a.commit([mkfile(ROOT, name)])));
    const request = { ino: ROOT, after: bytes(''), limit: 2, withAttrs: true };
    const page = await b.ask({ $case: 'readDir', value: request }, 'readDir');
    assert.deepEqual(
      page.entries.map((e) => text(e.name)),
      ['a', 'b'],
    );
    assert.equal(page.end, false);
    assert.equal(page.leased, true);
    const rest = await b.ask(
      { $case: 'readDir', value: { ino: ROOT, after: bytes('b'), limit: 0, withAttrs: false } },
      'readDir',
    );
    assert.deepEqual(
      rest.entries.map((e) => text(e.name)),
      ['c'],
    );
    assert.equal(rest.end, true);
    await a.commit(inos.map((ino) => setAttr(ino, { mode: 0o600 })));
    // 'c' was listed without attributes, so its inode is not cached.
    assert.deepEqual(
      b.recalls
        .at(-1)
        ?.inodes.map((i) => i.ino)
        .sort(),
      [inos[0], inos[1]].sort(),
    );
  });

  it('returns chunks, extended attributes and known blocks', async () => {
    const { a } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    await a.commit([write(ino, [inline(0, 'data'), inline(2 * CHUNK_SIZE_BYTES, 'x')])]);
    await a.commit([setXattr(ino, 'user.k', bytes('v'))]);
    const chunks = await a.ask(
      { $case: 'getChunks', value: { ino, first: 0, count: 4, nextFiles: [] } },
      'getChunks',
    );
    assert.deepEqual(
      chunks.chunks.map((c) => c.index),
      [0, 2],
    );
    assert.equal(chunks.leased, true);
    const next = { ino, first: 1, count: 1, skipAbsent: true, nextFiles: [] };
    const existing = await a.ask({ $case: 'getChunks', value: next }, 'getChunks');
    assert.deepEqual([existing.chunks.map((c) => c.index), existing.leased], [[2], true]);
    const value = await a.ask({ $case: 'getXattr', value: { ino, name: bytes('user.k') } }, 'getXattr');
    assert.equal(text(value.value), 'v');
    const names = await a.ask({ $case: 'listXattr', value: { ino } }, 'listXattr');
    assert.deepEqual(names.names.map(text), ['user.k']);
    const known = await a.ask({ $case: 'knownBlocks', value: { blockIds: [blockId(1)] } }, 'knownBlocks');
    assert.deepEqual(known.known, [false]);
    const none = await a.ask({ $case: 'getXattr', value: { ino, name: bytes('user.n') } }, 'error');
    assert.equal(none.errno, ERRNO.ENODATA);
  });

  it('the next files come with the first one, and are leased too', async () => {
    const { a, b } = await setUp();
    const [first, second, empty] = [
      inoOf(await a.commit([mkfile(ROOT, 'f')])),
      inoOf(await a.commit([mkfile(ROOT, 'g')])),
      inoOf(await a.commit([mkfile(ROOT, 'h')])),
    ];
    await a.commit([write(second, [inline(0, 'content')])]);
    const value = { ino: first, first: 0, count: 1, nextFiles: [second, 999, empty] };
    const reply = await b.ask({ $case: 'getChunks', value }, 'getChunks');
    assert.deepEqual(
      reply.nextFiles.map(({ attr, chunk }) => [attr?.ino, attr?.size, chunk?.extents.length]),
      [
        [second, 7, 1],
        [empty, 0, undefined],
      ],
    );
    assert.equal(reply.leased, true);
    await a.commit([setAttr(second, { mode: 0o600 })]);
    assert.deepEqual(
      b.recalls.map((r) => r.inodes.map((i) => i.ino)),
      [[second]],
    );
  });

  it('a missing inode gives ESTALE, and a file gives ENOTDIR', async () => {
    const { a } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    const cases = [
      [{ $case: 'getAttr', value: { ino: 999 } }, ERRNO.ESTALE],
      [{ $case: 'lookup', value: { parent: 999, name: bytes('x') } }, ERRNO.ESTALE],
      [{ $case: 'lookup', value: { parent: ino, name: bytes('x') } }, ERRNO.ENOTDIR],
      [{ $case: 'getChunks', value: { ino: 999, first: 0, count: 1, nextFiles: [] } }, ERRNO.ESTALE],
      [{ $case: 'listXattr', value: { ino: 999 } }, ERRNO.ESTALE],
    ] satisfies [Parameters<typeof a.ask>[0], number][];
    for (const [request, errno] of cases) {
      assert.equal((await a.ask(request, 'error')).errno, errno, request.$case);
    }
  });

  it('a change between registration and reading is not missed', async () => {
    const { a, b, replica } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    let committed: Promise<unknown> | undefined;
    replica.barrier = async () => {
      replica.barrier = undefined;
      committed = a.commit([setAttr(ino, { mode: 0o600 })]);
      await turn();
    };
    const reply = await getAttr(b, ino);
    await committed;
    assert.equal((reply.attr?.mode ?? 0) & 0o777, 0o600);
    assert.equal(reply.leased, true);
    await a.commit([setAttr(ino, { mode: 0o640 })]);
    assert.ok(
      b.recalls.some((r) => r.inodes.some((i) => i.ino === ino && i.version > (reply.attr?.version ?? 0))),
    );
  });

  const modeReaders: Record<string, (client: StubMetaClient, ino: number) => Promise<Attr | undefined>> = {
    getattr: async (client, ino) => (await getAttr(client, ino)).attr,
    lookup: async (client) => (await lookup(client, 'f')).attr,
    readdir: async (client) => {
      const value = { ino: ROOT, after: bytes(''), limit: 0, withAttrs: true };
      return (await client.ask({ $case: 'readDir', value }, 'readDir')).entries[0]?.attr;
    },
  };
  for (const [name, read] of Object.entries(modeReaders)) {
    it(`${name} is repeated if the rows lack a change that was announced during the barrier`, async (t) => {
      const { a, b, replica } = await setUp();
      const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
      const before = new MemoryKvStore();
      before.writeSync(replica.state.dumpSync().map(([key, value]) => ({ type: 'put', key, value })));
      replica.barrier = async () => {
        await a.commit([setAttr(ino, { mode: 0o600 })]);
        // A leader writes its state late. Only the next barrier waits for this change.
        t.mock.method(replica.state, 'get', (key: Uint8Array) => before.get(key));
        t.mock.method(replica.state, 'getMany', (keys: Uint8Array[]) => before.getMany(keys));
        replica.barrier = async () => t.mock.restoreAll();
      };
      assert.equal(((await read(b, ino))?.mode ?? 0) & 0o777, 0o600);
    });
  }

  it('a change during a read repeats the read', async () => {
    const { a, b, replica } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    const get = replica.state.get.bind(replica.state);
    let changes = 0;
    replica.state.get = async (key) => {
      const value = await get(key);
      if (changes++ === 0) await a.commit([setAttr(ino, { mode: 0o600 })]);
      return value;
    };
    const reply = await getAttr(b, ino);
    assert.equal((reply.attr?.mode ?? 0) & 0o777, 0o600);
    assert.equal(reply.leased, true);
  });

  it('constant changes lead to an answer without a lease', async () => {
    const { a, b, replica } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    const get = replica.state.get.bind(replica.state);
    let changes = 0;
    replica.state.get = async (key) => {
      const value = await get(key);
      if (changes++ < 10) await a.commit([setAttr(ino, { mode: 0o600 + (changes % 8) })]);
      return value;
    };
    assert.equal((await getAttr(b, ino)).leased, false);
  });

  it('an inode found during the read is read again if anything changed before its lease', async () => {
    const { a, b, replica } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    const get = replica.state.get.bind(replica.state);
    let gets = 0;
    replica.state.get = async (key) => {
      const value = await get(key);
      // The third row is the inode of the child. Only now is it known to be needed.
      if (++gets === 3) await a.commit([setAttr(ino, { mode: 0o600 })]);
      return value;
    };
    const reply = await lookup(b, 'f');
    assert.equal((reply.attr?.mode ?? 0) & 0o777, 0o600);
    assert.equal(reply.leased, true);
  });

  it('a recall that overtakes a reply revokes the lease of the reply', async () => {
    const { a, b } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    // A transport may take the reply late. Every interleaving is tried.
    for (let delay = 0; delay < 30; delay++) {
      const from = b.log.length;
      const read = getAttr(b, ino);
      for (let i = 0; i < delay; i++) await Promise.resolve();
      const commit = a.commit([setAttr(ino, { mode: 0o600 + (delay % 8) })]);
      await Promise.all([read, commit]);
      const log = b.log.slice(from);
      const reply = log.findIndex(({ body }) => body.$case === 'getAttr');
      const body = log[reply]!.body;
      assert.ok(body.$case === 'getAttr');
      const current = body.value.attr?.version === versionIn(await commit);
      const recalledLater = log.slice(reply).some(({ body: b }) => b.$case === 'recall');
      assert.ok(
        !body.value.leased || current || recalledLater,
        `delay ${delay}: a stale answer kept its lease`,
      );
    }
  });

  it('an answer that reveals a commit waits, like the commit, for a third client', async () => {
    const { a, b, fixture } = await setUp();
    const c = await fixture.client();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    await getAttr(c, ino);
    c.autoAck = false;
    const commit = a.commit([setAttr(ino, { mode: 0o600 })]);
    await turn();
    const read = getAttr(b, ino);
    const ownRead = getAttr(c, ino);
    assert.equal(await isSettled(read), false);
    assert.equal(
      await isSettled(ownRead),
      true,
      'the client that has to acknowledge does not wait for itself',
    );
    c.ack(c.recalls[0]!);
    await Promise.all([read, commit]);
  });

  it('grants no lease on an inode while the session has none', async () => {
    const { a, fixture, timers } = await setUp();
    const ino = inoOf(await a.commit([mkfile(ROOT, 'f')]));
    const c = await fixture.client(false);
    assert.equal((await getAttr(c, ino)).leased, false);
    await c.ping();
    assert.equal((await getAttr(c, ino)).leased, true);
    await timers.advance(LEASE_TTL_MS + LEASE_MARGIN_MS);
    assert.equal((await getAttr(c, ino)).leased, false);
  });

  it('grants no lease without a quorum', async () => {
    const { a, replica } = await setUp();
    assert.equal(await a.ping(), true);
    replica.leaseOk = false;
    assert.equal(await a.ping(), false);
  });

  it('refuses to read more chunks than fit into an answer', async () => {
    const { a } = await setUp();
    const request = { ino: ROOT, first: 0, count: 1_000_000, nextFiles: [] };
    assert.equal((await a.ask({ $case: 'getChunks', value: request }, 'error')).errno, ERRNO.EINVAL);
  });

  it('recalls the oldest leases of a client with too many', async () => {
    const fixture = await leaderFixture({ leasesPerSessionMax: 4 });
    const a = await fixture.client();
    const b = await fixture.client();
    const inos = [];
    for (let i = 0; i < 5; i++) inos.push(inoOf(await a.commit([mkdir(ROOT, `d${i}`)])));
    const before = b.recalls.length;
    for (const ino of inos) assert.equal((await getAttr(b, ino)).leased, true);
    const evicted = b.recalls.slice(before).flatMap((r) => r.inodes);
    assert.deepEqual(
      evicted.map((i) => i.ino),
      inos.slice(0, 2),
    );
    assert.ok(evicted.every((i) => i.version === 0 && !i.dataChanged && !i.removed));
    // A change waits until the client has acknowledged the eviction.
    b.autoAck = false;
    for (const ino of inos.slice(0, 2)) await getAttr(b, ino);
    const last = b.recalls.at(-1)!;
    assert.deepEqual(
      last.inodes.map((i) => i.ino),
      inos.slice(2, 4),
    );
    const commit = a.commit([setAttr(inos[2]!, { mode: 0o700 })]);
    assert.equal(await isSettled(commit), false);
    b.ack(last);
    await commit;
  });
});
