import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { equalBytes, fromHex, toHex } from '../../../../src/base/bytes.ts';
import { ERRNO, FsError } from '../../../../src/base/errno.ts';
import { S_IFDIR } from '../../../../src/base/posix.ts';
import { CLIENTS_KEY } from '../../../../src/core/namespace/keys.ts';
import { listGrants } from '../../../../src/core/namespace/read.ts';
import { MetaReply } from '../../../../src/gen/ringfs/v1/meta.ts';
import { Command, CommitResult, type Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { CLIENTS_AGE_MS_MAX, SESSIONS_PER_CLIENT_MAX } from '../../../../src/server/meta/limits.ts';
import { leaderFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf, type StubMetaClient } from '../../../support/meta/stub-meta-client.ts';
import {
  bytes,
  copyRange,
  inline,
  link,
  makeNode,
  mkdir,
  mkfile,
  packed,
  REG,
  rename,
  rmdir,
  setAttr,
  setXattr,
  text,
  unlink,
  write,
} from '../../../support/namespace/namespace-ops.ts';

const ROOT = 1;

async function setUp() {
  const fixture = await leaderFixture();
  const admin = await fixture.client();
  const dir = inoOf(await admin.commit([mkdir(ROOT, 'projects')]));
  const secret = inoOf(await admin.commit([mkfile(ROOT, 'secret')]));
  const alice = await fixture.clientWith({ subtree: { path: '/projects', ino: 0 } });
  return { fixture, admin, alice, dir, secret };
}

async function errnoOf(client: StubMetaClient, ino: number): Promise<number> {
  const reply = await client.call({ $case: 'getAttr', value: { ino } });
  return reply.$case === 'error' ? reply.value.errno : 0;
}

async function batch(
  client: StubMetaClient,
  changes: readonly Op[][],
  giveBack: number[] = [],
): Promise<CommitResult> {
  const value = {
    session: client.session,
    sequence: ++client.sequence,
    ackedBelow: 0,
    after: 0,
    reliesOn: [],
    changes: changes.map((ops) => ({ time: { sec: 1, nsec: 0 }, ops })),
    giveBack,
  };
  const command = Command.encode({ body: { $case: 'batch', value } }).finish();
  return await client.ask({ $case: 'commit', value: { command } }, 'commit');
}

describe('a client with a path', () => {
  it('cannot tell an inode outside from one that does not exist', async () => {
    const { fixture, alice, secret } = await setUp();
    const ask = (ino: number) => alice.call({ $case: 'getAttr', value: { ino } });
    assert.deepEqual(await ask(secret), await ask(999_999));
    assert.match(String(fixture.audited.at(-1)?.reason), /outside \/projects/);
  });

  it('moves access times only inside, also if it may only read', async () => {
    const { fixture, admin, dir, secret } = await setUp();
    const atime = { sec: -5, nsec: 0 };
    await admin.commit([dir, secret].map((ino) => setAttr(ino, { atime })));
    const reader = await fixture.clientWith({ subtree: { path: '/projects', ino: 0 }, readOnly: true });
    const reads = [dir, secret].map((ino) => ({ ino, time: { sec: -1, nsec: 0 }, version: 0, atime }));
    await reader.ask({ $case: 'noteReads', value: { reads } }, 'noteReads');
    const atimeOf = async (ino: number) =>
      (await admin.ask({ $case: 'getAttr', value: { ino } }, 'getAttr')).attr?.atimeSec;
    assert.deepEqual([await atimeOf(dir), await atimeOf(secret)], [-1, -5]);
  });

  it('gets no delegation outside, with which it could stall other clients', async () => {
    const { fixture, admin, dir, secret } = await setUp();
    const beside = inoOf(await admin.commit([mkdir(ROOT, 'beside'), link(secret, dir, 'shared')]));
    const below = inoOf(await admin.commit([mkdir(dir, 'below')]));
    await admin.call({ $case: 'goodbye', value: {} });
    const mount = await fixture.clientWith({ subtree: { path: '/projects', ino: 0 } }, { worksAhead: true });
    // The home of this file is the root directory.
    for (const mode of [0o600, 0o640, 0o644]) await mount.commit([setAttr(secret, { mode })]);
    await mount.commit([mkfile(dir, 'f')]);
    await turn();
    await batch(mount, [], [dir]);
    const inos = [ROOT, beside, secret, 1_000_000, below, below];
    await mount.ask(
      { $case: 'wantDelegation', value: { ino: dir, changesEntries: false, inos } },
      'wantDelegation',
    );
    await turn();
    assert.deepEqual(mount.delegated.slice(-1), [below]);
    assert.deepEqual([...new Set(mount.delegated)], [dir, below]);
  });

  it('gets no delegation outside when its stream breaks during a commit', async () => {
    for (let ticks = 0; ticks < 200; ticks += 5) {
      const { fixture, admin, dir, secret } = await setUp();
      await admin.commit([link(secret, dir, 'shared')]);
      await admin.call({ $case: 'goodbye', value: {} });
      const mount = await fixture.clientWith(
        { subtree: { path: '/projects', ino: 0 } },
        { worksAhead: true },
      );
      await mount.commit([setAttr(secret, { mode: 0o600 })]);
      const second = mount.commit([setAttr(secret, { mode: 0o640 })]).catch(() => undefined);
      for (let i = 0; i < ticks; i++) await Promise.resolve();
      mount.break();
      await second;
      await turn();
      assert.deepEqual(await listGrants(fixture.replica.state), [], `after ${ticks} ticks`);
    }
  });

  for (const how of ['holds', 'covers']) {
    it(`changes no directory that leaves its path during the recall from a mount that ${how} it`, async () => {
      const { fixture, admin, alice, dir } = await setUp();
      await admin.call({ $case: 'goodbye', value: {} });
      const mount = await fixture.mount();
      const held = inoOf(await mount.commit([mkdir(dir, 'holds')]));
      await turn();
      const covered = (await listGrants(fixture.replica.state))[0]!.inos[0]!.next;
      await batch(mount, [[makeNode(dir, 'covers', S_IFDIR, { ino: covered })]]);
      const answer = alice.call(alice.commitRequest([mkfile(how === 'holds' ? held : covered, 'late')]));
      await turn();
      assert.equal((await mount.commit([rename(dir, how, ROOT, how)])).body?.$case, 'ok');
      await batch(mount, [], [dir, held]);
      const reply = await answer;
      assert.equal(reply.$case === 'error' && reply.value.errno, ERRNO.ESTALE);
    });
  }

  it('gets its part of a pack, and never the name by which it could read the rest', async () => {
    const { fixture, admin, alice, dir, secret } = await setUp();
    const blockId = fromHex(await fixture.blocks.put(bytes('secretpublic')));
    const file = inoOf(await admin.commit([mkfile(dir, 'f')]));
    const part = (at: number) => [{ ...packed(0, 6, '', at, 12), blockId }];
    await admin.commit([write(secret, part(0)), write(file, part(6))]);
    const copy = inoOf(await alice.commit([mkfile(dir, 'copy')]));
    const copied = await alice.commit([copyRange(file, 0, copy, 0, 6)]);
    assert.equal(copied.edits?.content[0]?.leftOut, true);
    assert.ok(!Buffer.from(CommitResult.encode(copied).finish()).includes(Buffer.from(blockId)));
    const answer = async (): Promise<Buffer> => {
      const body = await alice.call({
        $case: 'getChunks',
        value: { ino: file, first: 0, count: 1, nextFiles: [copy] },
      });
      const sent = Buffer.from(MetaReply.encode({ id: 0, body }).finish());
      for (const hidden of [Buffer.from(blockId), toHex(blockId), 'secret']) {
        assert.ok(!sent.includes(hidden));
      }
      return sent;
    };
    assert.match(String(await answer()), /public.*public/s);
    fixture.blocks.hooks.beforeGet = (id) => Promise.reject(new FsError('EIO', `no node has ${id}`));
    assert.match(String(await answer()), /EIO/);
    // A replay waits for block nodes that are away, but not for a pack that is lost.
    fixture.blocks.hooks.beforeGet = (id) => Promise.reject(new FsError('ETIMEDOUT', `reading ${id}`));
    assert.match(String(await answer()), /ETIMEDOUT/);
  });

  it('reads a file although files that it asks for in advance have left its path', async () => {
    const { admin, alice, dir } = await setUp();
    const make = async (name: string): Promise<number> => {
      const ino = inoOf(await admin.commit([mkfile(dir, name)]));
      await admin.commit([write(ino, [inline(0, name)])]);
      return ino;
    };
    const [ino, moved, next] = [await make('a'), await make('b'), await make('c')];
    await admin.commit([rename(dir, 'b', ROOT, 'b')]);
    const value = { ino, first: 0, count: 1, nextFiles: [moved, 999_999, next] };
    const reply = await alice.ask({ $case: 'getChunks', value }, 'getChunks');
    assert.deepEqual([reply.attr?.ino, ...reply.nextFiles.map(({ attr }) => attr?.ino)], [ino, next]);
    // With names in two directories, its parent does not show that it is outside.
    await admin.commit([link(moved, inoOf(await admin.commit([mkdir(ROOT, 'second')])), 'b')]);
    const attrs = await alice.ask(
      { $case: 'getAttr', value: { ino, next: { inos: value.nextFiles } } },
      'getAttr',
    );
    assert.deepEqual(
      attrs.next?.attrs.map((attr) => attr.ino),
      [next],
    );
    const refused = await alice.ask({ $case: 'getChunks', value: { ...value, ino: moved } }, 'error');
    assert.equal(refused.errno, ERRNO.ESTALE);
  });

  it('gets no file in advance that leaves its path during the read', async () => {
    const { fixture, admin, alice, dir } = await setUp();
    const [ino, moved] = [
      inoOf(await admin.commit([mkfile(dir, 'a')])),
      inoOf(await admin.commit([mkfile(dir, 'b')])),
    ];
    await admin.commit([write(moved, [inline(0, 'b')])]);
    let barriers = 0;
    fixture.replica.barrier = async () => {
      // The first barrier is that of the check before the read.
      if (++barriers === 2) await admin.commit([rename(dir, 'b', ROOT, 'b')]);
    };
    const value = { ino, first: 0, count: 1, nextFiles: [moved] };
    assert.deepEqual((await alice.ask({ $case: 'getChunks', value }, 'getChunks')).nextFiles, []);
  });

  it('gets the attributes of a listing without those of files that have left its path', async () => {
    const { fixture, admin, alice, dir } = await setUp();
    const inos = [999_999];
    for (const name of ['stays', 'early', 'late']) {
      inos.push(inoOf(await admin.commit([mkfile(dir, name)])));
      await admin.commit([setXattr(inos.at(-1)!, 'user.a', bytes(name))]);
    }
    await admin.commit([rename(dir, 'early', ROOT, 'early')]);
    fixture.replica.barrier = async () => {
      fixture.replica.barrier = undefined;
      await admin.commit([rename(dir, 'late', ROOT, 'late')]);
    };
    const value = { inos, name: bytes('user.a') };
    const { values } = await alice.ask({ $case: 'getXattrs', value }, 'getXattrs');
    assert.deepEqual(values.map(text), ['', 'stays', '', '']);
  });

  it('goes on using deleted files that it has open, and files made without a name', async () => {
    const { admin, alice, dir } = await setUp();
    const file = inoOf(await alice.commit([mkfile(dir, 'f')]));
    alice.openInodes = new Set([file]);
    await alice.commit([unlink(dir, 'f')]);
    assert.equal((await alice.commit([write(file, [inline(0, bytes('x'))])])).body?.$case, 'ok');
    const unnamed = inoOf(await alice.commit([makeNode(dir, '', REG, { unnamed: { linkable: true } })]));
    assert.equal((await alice.commit([link(unnamed, dir, 'g')])).body?.$case, 'ok');
    const foreign = inoOf(await admin.commit([makeNode(ROOT, '', REG, { unnamed: { linkable: true } })]));
    assert.equal(await errnoOf(alice, foreign), ERRNO.ESTALE);
  });

  it('may use a file with a name inside, until that name is gone', async () => {
    const { admin, alice, dir, secret } = await setUp();
    assert.equal(await errnoOf(alice, secret), ERRNO.ESTALE);
    await admin.commit([link(secret, dir, 'shared')]);
    assert.equal(await errnoOf(alice, secret), 0);
    await admin.commit([unlink(dir, 'shared')]);
    assert.equal(await errnoOf(alice, secret), ERRNO.ESTALE);
  });

  it('keeps its directory when that moves, and loses it when it is replaced', async () => {
    const { admin, alice, dir } = await setUp();
    const sub = inoOf(await alice.commit([mkdir(dir, 'sub')]));
    const other = inoOf(await admin.commit([mkdir(ROOT, 'other')]));
    await admin.commit([rename(ROOT, 'projects', other, 'moved')]);
    assert.equal(await errnoOf(alice, sub), 0);
    await admin.commit([rename(dir, 'sub', ROOT, 'sub')]);
    assert.equal(await errnoOf(alice, sub), ERRNO.ESTALE);
    await admin.commit([rmdir(other, 'moved'), mkdir(ROOT, 'projects')]);
    const { entries } = await admin.ask(
      { $case: 'readDir', value: { ino: ROOT, after: bytes('proj'), limit: 1, withAttrs: false } },
      'readDir',
    );
    assert.equal(await errnoOf(alice, entries[0]?.ino ?? 0), ERRNO.ESTALE);
  });

  it('does not get a directory back when the commit that moved it inside is sent again', async () => {
    const { admin, alice, dir } = await setUp();
    const moved = inoOf(await admin.commit([mkdir(ROOT, 'moved')]));
    const inside = [rename(ROOT, 'moved', dir, 'moved')];
    const first = await admin.commit(inside);
    const { sequence } = admin;
    assert.equal(await errnoOf(alice, moved), 0);
    await admin.commit([rename(dir, 'moved', ROOT, 'moved')], { ackedBelow: sequence });
    const again = await admin.commit(inside, { sequence, ackedBelow: sequence });
    assert.deepEqual([again.index, again.edits], [first.index, undefined]);
    assert.equal(await errnoOf(alice, moved), ERRNO.ESTALE);
  });

  it('may name an inode that only its session can make, before that exists', async () => {
    const { fixture, admin, alice, dir } = await setUp();
    const reserve = async (session: number, ino: number): Promise<number> => {
      const delegate = { $case: 'delegate' as const, value: { session, inos: [ino] } };
      const { outcome } = await fixture.replica.proposeAndRead(Command.encode({ body: delegate }).finish());
      return outcome.granted?.inos?.next ?? 0;
    };
    const foreign = await reserve(admin.session, ROOT);
    const own = await reserve(alice.session, dir);
    const failures = async (ino: number): Promise<unknown> => {
      const { body } = await batch(alice, [[setAttr(ino, { mode: 0o600 })]]);
      return body?.$case === 'batch' && body.value.failures[0]?.detail;
    };
    assert.equal(await failures(own), 'ESTALE: no such inode', 'the state machine refuses it');
    assert.equal(await failures(foreign), 'no such inode', 'the leader refuses it');
  });

  it('keeps its directory with a new key, whatever has its path by then', async () => {
    const { fixture, admin, dir } = await setUp();
    const renew = async (ino: number): Promise<unknown> => {
      const value = { name: 'client1', keyId: 'b'.repeat(32), readOnly: false, added: undefined };
      const change = { $case: 'add', value: { ...value, subtree: { path: '/projects', ino } } } as const;
      const { result } = await fixture.server.clients({ change });
      return result?.$case === 'clients' ? result.value.clients[0]?.rights?.subtree?.ino : result?.value;
    };
    await admin.commit([rename(ROOT, 'projects', ROOT, 'moved')]);
    const other = inoOf(await admin.commit([mkdir(ROOT, 'projects')]));
    assert.equal(await renew(dir), dir);
    assert.match(String(await renew(other)), /has its directory no longer/);
    await admin.commit([rmdir(ROOT, 'moved')]);
    assert.match(String(await renew(dir)), /has its directory no longer.*--path/);
    assert.equal(await renew(0), other);
  });

  it('cannot be added for something that is no directory', async () => {
    const { fixture } = await setUp();
    const add = async (path: string): Promise<unknown> => {
      const value = { name: 'b', keyId: 'b'.repeat(32), readOnly: false, added: undefined };
      const subtree = { path, ino: 0 };
      return (await fixture.server.clients({ change: { $case: 'add', value: { ...value, subtree } } }))
        .result;
    };
    assert.match(JSON.stringify(await add('/absent')), /refused.*ENOENT.*absent/);
    assert.match(JSON.stringify(await add('/secret')), /refused.*ENOTDIR/);
  });
});

describe('a batch with a change that the rights do not allow', () => {
  it('loses only that change, and later commits do not wait for it', async () => {
    const fixture = await leaderFixture();
    await (await fixture.client(false)).commit([setAttr(ROOT, { mode: 0o777 })]);
    const client = await fixture.clientWith({ squash: { uid: 1, gid: 1 } });
    const mine = (name: string): Op => makeNode(ROOT, name, REG, { uid: 1, gid: 1 });
    const { body } = await batch(client, [[mine('a')], [mkfile(ROOT, 'of root')], [mine('b')]]);
    assert.ok(body?.$case === 'batch' && !body.value.lost);
    assert.deepEqual(
      body.value.failures.map(({ change, errno }) => [change, errno]),
      [[1, ERRNO.EPERM]],
    );
    const value = {
      session: client.session,
      sequence: ++client.sequence,
      ackedBelow: 0,
      after: client.sequence - 1,
      time: { sec: 1, nsec: 0 },
      preconditions: [],
      ops: [unlink(ROOT, 'b')],
    };
    const command = Command.encode({ body: { $case: 'commit', value } }).finish();
    const later = await client.ask({ $case: 'commit', value: { command } }, 'commit');
    assert.equal(later.body?.$case, 'ok');
  });
});

describe('a change of the clients', () => {
  it('is in its answer, although an earlier read of the clients ends after it', async () => {
    const fixture = await leaderFixture();
    const client = await fixture.clientWith({});
    const { state } = fixture.replica;
    const get = state.get.bind(state);
    const slow = deferred();
    state.get = async (key) => {
      const value = await get(key);
      if (equalBytes(key, CLIENTS_KEY)) await slow.promise;
      return value;
    };
    await fixture.timers.advance(CLIENTS_AGE_MS_MAX + 1);
    await client.ping();
    const value = { name: 'new', keyId: 'b'.repeat(32), readOnly: false, added: undefined };
    const answer = fixture.server.clients({ change: { $case: 'add', value } });
    await turn();
    slow.resolve();
    const { result } = await answer;
    assert.equal(result?.$case === 'clients' && result.value.clients.length, 2);
  });
});

describe('a stolen key', () => {
  it('cannot take all sessions from the other clients', async () => {
    const fixture = await leaderFixture();
    const thief = await fixture.clientWith({});
    const bob = await fixture.clientWith({});
    for (let open = 1; open < SESSIONS_PER_CLIENT_MAX; open++) {
      const stream = fixture.stub(thief.principal);
      await stream.hello();
      // A session outlives its stream.
      stream.break();
    }
    await assert.rejects(fixture.stub(thief.principal).hello(), /ENFILE/);
    await fixture.stub(bob.principal).hello();
  });
});

describe('the login of a commit', () => {
  it('is taken from a gateway, and from no client', async () => {
    const { fixture, admin, alice, dir } = await setUp();
    for (const client of [alice, await fixture.clientWith({})]) {
      const reply = await client.call(client.commitRequest([mkfile(dir, 'forged')], { login: 'bob' }));
      assert.equal(reply.$case === 'error' && reply.value.errno, ERRNO.EACCES);
      assert.match(String(fixture.audited.at(-1)?.reason), /may not name a login/);
    }
    assert.ok(inoOf(await admin.commit([mkfile(dir, 'forged')], { login: 'bob' })) > 0);
  });
});
