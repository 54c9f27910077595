import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { MIB } from '../../../../src/base/limits.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { ContentCipher } from '../../../../src/content/content-cipher.ts';
import { formatAcl } from '../../../../src/core/namespace/posix-acl.ts';
import { COSTLY_OPS_PER_COMMIT_MAX } from '../../../../src/core/rules/limits.ts';
import type { Instant } from '../../../../src/ports/clock.ts';
import { VALUE_BYTES_MAX } from '../../../../src/protocols/redis/limits.ts';
import { sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import {
  bytes,
  Cluster,
  clusterWithShortRows,
  createFile,
  ROOT,
  readPath,
  settle,
  text,
} from '../../../support/mount/vfs-fixture.ts';
import { acl } from '../../../support/namespace/acls.ts';
import { RedisFixture } from '../../../support/redis/redis-fixture.ts';

/** A fixture whose cluster time stands still until it is moved. */
function withClock(): { fixture: RedisFixture; pass: (ms: number) => void } {
  let nowMs = 1_700_000_000_000;
  const wallTime = (): Instant => ({ sec: Math.floor(nowMs / 1000), nsec: (nowMs % 1000) * 1e6 });
  const cluster = new Cluster(sharedMemoryMeta({ clock: { wallTime } }));
  const pass = (ms: number): void => {
    nowMs += ms;
  };
  return { fixture: new RedisFixture(undefined, cluster), pass };
}

const commits = (fixture: RedisFixture): number => fixture.own.meta.commits.length;

describe('keys as files', () => {
  it('are listed while a mount writes them ahead, and a page lacks their attributes', async (t) => {
    const fixture = new RedisFixture();
    const [client, { meta }] = [fixture.client(), fixture.own];
    await client.ask('MSET a 1 b 2');
    const readdir = meta.readdir.bind(meta);
    t.mock.method(meta, 'readdir', (ino: Ino, after: Uint8Array, limit: number) =>
      readdir(ino, after, limit, false),
    );
    assert.deepEqual(await client.pipeline('KEYS *', 'SCAN 0'), [
      ['a', 'b'],
      ['0', ['a', 'b']],
    ]);
  });

  it('show the same data through every protocol', async () => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    const { vfs } = fixture.cluster.mount();
    await client.ask(['SET', 'user/1', 'from redis']);
    assert.equal(Buffer.from(await readPath(vfs, '/.redis/0/user%2F1')).toString(), 'from redis');

    const directory = await fixture.own.meta.lookup(1 as never, new TextEncoder().encode('.redis'));
    const zero = await fixture.own.meta.lookup(directory?.ino as never, new TextEncoder().encode('0'));
    const { ino, handle } = await createFile(vfs, 'from-mount', 2, zero?.ino as never);
    await vfs.write(ROOT, ino, handle, 0, new TextEncoder().encode('from a mount'));
    await vfs.flush(ROOT, ino, handle);
    await vfs.release(ino, handle);
    assert.equal(await client.ask('GET from-mount'), 'from a mount');
    assert.deepEqual(await client.ask('KEYS *'), ['from-mount', 'user/1']);
  });

  it('count as used when their value is read', async (t) => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    const noted = t.mock.method(fixture.own.vfs, 'noteRead');
    await client.ask('SET k v');
    await client.ask('EXISTS k');
    assert.equal(noted.mock.callCount(), 0);
    await client.ask('GET k');
    assert.deepEqual(
      noted.mock.calls.map((call) => call.arguments[0]?.size),
      [1],
    );
  });

  it('keep their rights and links, whatever the new values are', async () => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    const { vfs, meta } = fixture.cluster.mount();
    const files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
    const keys = Array.from({ length: 2 * COSTLY_OPS_PER_COMMIT_MAX }, (_, at) => `k${at}`);
    const setAll = (value: string) => client.ask(['MSET', ...keys.flatMap((key) => [key, value])]);
    await setAll('long');
    const list = formatAcl(acl('u::rwx,u:7:rw-,g::---,m::rw-,o::---'));
    for (const key of keys) {
      const path = `/.redis/0/${key}`;
      await files.setAttributes(path, { uid: 5, gid: 6, mode: 0o4700 });
      await files.xattrs.set(path, 'system.posix_acl_access', list);
      for (const name of ['user.comment', 'security.capability']) await files.xattrs.set(path, name, 'x');
      await vfs.link(ROOT, (await files.stat(path)).ino as Ino, ROOT_INO, bytes(key));
    }
    for (const value of ['longer', 's', 'x'.repeat(5_000), '']) {
      await setAll(value);
      for (const key of keys) {
        const { uid, gid, mode } = await files.stat(`/${key}`);
        assert.deepEqual([await files.readText(`/${key}`), uid, gid, mode], [value, 5, 6, 0o760]);
        assert.deepEqual(await files.xattrs.list(`/${key}`), ['system.posix_acl_access', 'user.comment']);
      }
    }
  });

  const belowLevel7 = () => new RedisFixture(undefined, clusterWithShortRows());

  it('keep their mode when the value changes, below level 7', async () => {
    const fixture = belowLevel7();
    const client = fixture.client();
    const { vfs } = fixture.cluster.mount();
    const file = async () => (await fixture.service.listings.page(0, new Uint8Array(0), 1)).keys[0]!.file;
    await client.ask('SET a long EX 100');
    await vfs.setattr(ROOT, (await file()).ino as Ino, { mode: 0o1664 });
    for (const value of ['longer', 's', 'x'.repeat(100_000)]) {
      await client.ask(['SET', 'a', value]);
      assert.equal((await file()).mode & 0o7777, 0o664);
    }
    await vfs.setattr(ROOT, (await file()).ino as Ino, { gid: 7 });
    await client.ask('SET a 1');
    const { gid, mode } = await file();
    assert.deepEqual([gid, mode & 0o7777], [0, 0o644], 'another group gains nothing');
    await vfs.setattr(ROOT, (await file()).ino as Ino, { gid: 7, mode: 0o604 });
    await client.ask(['SET', 'a', '']);
    assert.equal((await file()).mode & 0o7777, 0o600, 'a group without access gains nothing');
  });

  it('do not give the mask of an access list to their group, below level 7', async () => {
    const fixture = belowLevel7();
    const client = fixture.client();
    const file = async () => (await fixture.service.listings.page(0, new Uint8Array(0), 1)).keys[0]!.file;
    await client.ask('SET a long');
    const [name, list] = [bytes('system.posix_acl_access'), acl('u::rw-,u:7:rw-,g::---,m::rw-,o::---')];
    await fixture.cluster
      .mount()
      .vfs.setxattr(ROOT, (await file()).ino as Ino, name, formatAcl(list), { flags: 0 });
    assert.equal((await file()).mode & 0o777, 0o660);
    await client.ask('SET a s');
    assert.equal((await file()).mode & 0o777, 0o600);
  });

  it('refuse a key that makes no file name, and say why', async () => {
    const reply = await new RedisFixture().client().ask(['SET', 'x'.repeat(256), '1']);
    assert.match(String(reply), /^-ERR the key takes 256 bytes as a file name, and 255 are possible/);
  });

  it('keep large values in the block ring', async () => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    const large = 'abcdefgh'.repeat(1024 * 1024);
    assert.equal(await client.ask(['SET', 'large', large]), 'OK');
    assert.equal(fixture.own.blocks.puts.length, 2);
    await client.ask('COPY large copy');
    await client.ask('RENAME copy moved');
    assert.equal(fixture.own.blocks.puts.length, 2, 'a copy refers to the same blocks');
    assert.equal(await client.ask('GET moved'), large);
    assert.equal(await client.ask('GETRANGE moved 8388600 -1'), 'abcdefgh');
  });
});

describe('a commit', () => {
  it('is one for a command, for MSET and for a transaction', async () => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    await client.ask('SET first 1');
    const before = commits(fixture);
    await client.ask('SET a 1');
    assert.equal(commits(fixture) - before, 1);
    await client.ask('MSET b 1 c 2 d 3');
    assert.equal(commits(fixture) - before, 2);
    await client.pipeline('MULTI', 'INCR a', 'DEL b', 'SET e 5 EX 100', 'EXEC');
    assert.equal(commits(fixture) - before, 3);
  });

  it('is shared by a pipeline, and by concurrent clients', async () => {
    const fixture = new RedisFixture();
    await fixture.client().ask('SET n 0');
    const before = commits(fixture);
    const replies = await fixture.client().pipeline(...Array.from({ length: 100 }, () => 'INCR n'));
    assert.deepEqual(
      replies,
      Array.from({ length: 100 }, (_, i) => i + 1),
    );
    assert.equal(commits(fixture) - before, 1);
    await Promise.all(Array.from({ length: 50 }, () => fixture.client().ask('INCR n')));
    assert.equal(commits(fixture) - before, 2);
  });

  it('is not needed to read, also in a pipeline', async () => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    await client.ask('MSET a 1 b 2');
    const before = commits(fixture);
    assert.deepEqual(await client.pipeline('GET a', 'MGET a b c', 'EXISTS a c'), ['1', ['1', '2', null], 1]);
    assert.equal(commits(fixture), before);
  });

  it('leaves out a command that fails, and keeps its neighbours', async () => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    const replies = await client.pipeline('SET a x', 'INCR a', 'MSET b 1 b', 'SET c 3');
    assert.deepEqual([replies[0], replies[3]], ['OK', 'OK']);
    assert.match(String(replies[1]), /not an integer/);
    assert.match(String(replies[2]), /wrong number of arguments/);
    assert.deepEqual(await client.ask('MGET a b c'), ['x', null, '3']);
  });

  it('holds many keys with values that are small, but not together', async () => {
    const client = new RedisFixture().client();
    const pairs = Array.from({ length: 200 }, (_, i) => [`k${i}`, String(i).repeat(2000)]).flat();
    assert.equal(await client.ask(['MSET', ...pairs]), 'OK');
    assert.equal(await client.ask('GET k199'), '199'.repeat(2000));
    const reply = await client.ask(['MSET', ...Array.from({ length: 502 }, String)]);
    assert.match(String(reply), /251 keys are too many for one atomic command; use at most 250/);
    assert.equal(await client.ask(['DEL', ...Array.from({ length: 900 }, (_, i) => `k${i}`)]), 200);
  });
});

describe('a deadline', () => {
  it('removes a key for every client at the same moment', async () => {
    const { fixture, pass } = withClock();
    const [client, other] = [fixture.client(), new RedisFixture(undefined, fixture.cluster).client()];
    await client.pipeline('SET a 1 PX 1500', 'SET b 2 EX 100', 'SET c 3');
    assert.deepEqual(await other.pipeline('TTL a', 'PTTL a', 'TTL c', 'TTL d'), [2, 1500, -1, -2]);
    pass(1499);
    assert.equal(await other.ask('GET a'), '1');
    pass(1);
    assert.deepEqual(await other.pipeline('GET a', 'EXISTS a', 'SET a x XX', 'KEYS *'), [
      null,
      0,
      null,
      ['b', 'c'],
    ]);
    assert.equal(await client.ask('SET a new NX'), 'OK');
    assert.equal(await other.ask('TTL a'), -1);
  });

  it('stays with KEEPTTL, APPEND and INCR, and goes with SET and PERSIST', async () => {
    const { fixture } = withClock();
    const client = fixture.client();
    await client.ask('SET a 1 EX 100');
    await client.pipeline('INCR a', 'APPEND a 0', 'SET a 5 KEEPTTL');
    assert.equal(await client.ask('TTL a'), 100);
    assert.deepEqual(await client.pipeline('PERSIST a', 'TTL a'), [1, -1]);
    await client.pipeline('EXPIRE a 50', 'SET a 7');
    assert.equal(await client.ask('TTL a'), -1);
  });

  it('frees the space of the key later, and that of a flushed database', async () => {
    const { fixture, pass } = withClock();
    const client = fixture.client();
    await client.pipeline('SET a 1 PX 10', 'SET b 2', 'SELECT 1', 'SET c 3', 'FLUSHDB', 'SELECT 0');
    pass(10);
    assert.equal(await client.ask('DBSIZE'), 2);
    const { store } = fixture.service;
    assert.equal((await store.databases.flushed()).length, 1);
    await fixture.sweep().pass();
    assert.equal(await client.ask('DBSIZE'), 1);
    assert.equal((await store.databases.flushed()).length, 0);
  });
});

describe('the search for flushed databases', () => {
  it('leaves other directories with a similar name', async () => {
    const fixture = new RedisFixture();
    await fixture.client().ask('SET a 1');
    const { vfs } = fixture.cluster.mount();
    const root = (await vfs.lookup(ROOT, ROOT_INO, bytes('.redis'))).ino as Ino;
    const { ino } = await vfs.mkdir(ROOT, root, bytes('flushed-logs'), 0o755);
    await fixture.sweep().pass();
    assert.equal((await fixture.own.meta.lookup(root, bytes('flushed-logs')))?.ino, ino);
  });
});

describe('a limit of memory', () => {
  it('evicts the keys that were not used for the longest time, in each database', async () => {
    const { fixture: plain, pass } = withClock();
    const fixture = new RedisFixture(undefined, plain.cluster, 1000);
    const client = fixture.client();
    for (const key of ['a', 'b', 'c', 'd']) {
      await client.pipeline('SELECT 0', ['SET', key, 'x'.repeat(300)]);
      pass(10);
    }
    await client.pipeline('SELECT 1', ['SET', 'e', 'x'.repeat(900)], 'SELECT 0', 'GET a');
    await fixture.sweep().pass();
    assert.deepEqual(await client.pipeline('KEYS *', 'SELECT 1', 'KEYS *'), [['a', 'c', 'd'], 'OK', ['e']]);
  });

  it('passes over a file that is too large for a value', async () => {
    const fixture = new RedisFixture(undefined, undefined, 1000);
    const client = fixture.client();
    await client.ask('SET huge 1');
    const { keys } = await fixture.service.listings.page(0, new Uint8Array(0), 1);
    await fixture.cluster.mount().vfs.setattr(ROOT, keys[0]?.file.ino as Ino, { size: VALUE_BYTES_MAX + 1 });
    for (const key of ['a', 'b']) await client.ask(['SET', key, 'x'.repeat(600)]);
    await fixture.sweep().pass();
    assert.deepEqual(await client.ask('KEYS *'), ['b', 'huge']);
  });

  it('does not exist by default', async () => {
    const fixture = new RedisFixture();
    await fixture.client().ask(['SET', 'a', 'x'.repeat(10_000)]);
    await fixture.sweep().pass();
    assert.equal(await fixture.client().ask('DBSIZE'), 1);
  });
});

describe('values in an encrypted cluster', () => {
  it('are sealed inside the metadata', async () => {
    const fixture = new RedisFixture(
      undefined,
      new Cluster(undefined, new ContentCipher(new Uint8Array(32))),
    );
    const replies = await fixture.client().pipeline('SET a secret', 'APPEND a s', 'COPY a b');
    assert.deepEqual(replies, ['OK', 7, 1]);
    assert.deepEqual(await fixture.client().ask('MGET a b'), ['secrets', 'secrets']);
    const { keys } = await fixture.service.listings.page(0, new Uint8Array(0), 10);
    const layouts = await Promise.all(
      keys.map(({ file }) => fixture.own.meta.getChunks(file.ino as Ino, 0, 1)),
    );
    assert.deepEqual(
      layouts.map(({ chunks }) =>
        chunks[0]?.extents.map(({ inline, sealed }) => [
          Buffer.from(inline).includes('secret'),
          sealed?.length,
        ]),
      ),
      [[[false, 40]], [[false, 40]]],
    );
  });
});

describe('a batch', () => {
  it('does not keep every state of a value in memory', async () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const heldBytes = (): number => {
      // The second collection waits until the buffers of the first one are freed.
      collect();
      collect();
      return process.memoryUsage().arrayBuffers;
    };
    const fixture = new RedisFixture();
    const client = fixture.client();
    await client.ask(['SET', 'log', new Uint8Array(MIB)]);
    const before = heldBytes();
    let growth = Number.NaN;
    fixture.cluster.meta.hooks.beforeCommit = () => {
      growth = heldBytes() - before;
    };
    await client.pipeline(...Array.from({ length: 200 }, () => 'APPEND log line'));
    assert.ok(growth < 20 * MIB, `${growth} bytes`);
  });
});

describe('a transaction', () => {
  it('counts a key once, however many of its commands use it', async () => {
    const client = new RedisFixture().client();
    const commands = Array.from({ length: 250 }, (_, i) => [`INCR k${i}`, `EXPIRE k${i} 100`]).flat();
    const replies = await client.pipeline('WATCH k0', 'MULTI', ...commands, 'EXEC');
    assert.deepEqual(
      replies.at(-1),
      commands.map(() => 1),
    );
  });

  it('that is aborted does not select another database', async () => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    await client.pipeline('SET a zero', 'WATCH a');
    await fixture.client().ask('APPEND a !');
    const transaction = ['MULTI', 'SELECT 1', 'SET a one', 'EXEC', 'GET a'];
    assert.deepEqual((await client.pipeline(...transaction)).slice(3), [null, 'zero!']);
    assert.deepEqual((await client.pipeline(...transaction)).slice(3), [['OK', 'OK'], 'one']);
  });

  it('changes nothing if the cluster cannot read one of its keys', async (t) => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    await client.ask('MSET from 100 to 0');
    const { meta } = fixture.own;
    const lookup = meta.lookup.bind(meta);
    const failing = t.mock.method(meta, 'lookup', async (parent: Ino, name: Uint8Array) => {
      if (text(name) === 'to') throw new FsError('ETIMEDOUT');
      return await lookup(parent, name);
    });
    const replies = await client.pipeline('MULTI', 'DECRBY from 30', 'INCRBY to 30', 'EXEC');
    failing.mock.restore();
    assert.deepEqual(await client.ask('MGET from to'), ['100', '0']);
    assert.match(String(replies[3]), /^-ERR/);
  });
});

describe('a key that another gateway changes', () => {
  for (const [command, reply] of [
    ['GET a', '9'],
    ['INCR a', 10],
    ['RENAME a b', 'OK'],
  ] as const) {
    for (const isDeleted of [true, false]) {
      it(`is looked up again by ${command} if its old file is ${isDeleted ? 'deleted' : 'changed'}`, async () => {
        const fixture = new RedisFixture();
        const { meta } = fixture.cluster;
        const other = new RedisFixture(undefined, fixture.cluster).client();
        await other.ask('SET a 10');
        let replaced = false;
        meta.hooks.beforeRead = async (_client, method) => {
          if (method !== 'getChunks' || replaced) return;
          replaced = true;
          if (isDeleted) await other.ask('DEL a');
          await other.ask('SET a 9');
          assert.equal(await meta.reapOrphans(), Number(isDeleted));
        };
        assert.equal(await fixture.client().ask(command), reply);
      });
    }
  }

  it('is read at one moment with an absent key', async (t) => {
    const fixture = new RedisFixture();
    const other = new RedisFixture(undefined, fixture.cluster).client();
    await other.ask('SET value 0');
    const { meta } = fixture.own;
    const lookup = meta.lookup.bind(meta);
    // The value is 1 only while the flag exists. These changes come before delayed lookups.
    const changes: Record<string, string[][]> = {
      value: [['MSET flag 1 value 1']],
      flag: [[], ['MULTI', 'DEL flag', 'SET value 2', 'EXEC']],
    };
    t.mock.method(meta, 'lookup', async (parent: Ino, name: Uint8Array) => {
      const commands = changes[text(name)]?.shift() ?? [];
      if (commands.length > 0) await settle().then(() => other.pipeline(...commands));
      return await lookup(parent, name);
    });
    assert.deepEqual(await fixture.client().ask('MGET flag value'), [null, '2']);
  });
});

describe('a database whose path is no directory', () => {
  it('does not stop the sweep of later databases', async () => {
    const { fixture, pass } = withClock();
    const client = fixture.client();
    await client.pipeline('SELECT 1', 'SET a 1 PX 10');
    const root = await fixture.own.meta.lookup(ROOT_INO, bytes('.redis'));
    await createFile(fixture.cluster.mount().vfs, '0', 2, root?.ino as Ino);
    pass(20);
    await assert.rejects(fixture.sweep().pass(), /is not a directory/);
    assert.equal(await client.ask('DBSIZE'), 0);
  });
});

describe('READONLY', () => {
  it('holds only for the reads after it in a pipeline', async (t) => {
    const fixture = new RedisFixture();
    const client = fixture.client();
    await client.ask('SET a new');
    t.mock.method(fixture.service.queue, 'readStale', (works: unknown[]) => works.map(() => 'old'));
    assert.deepEqual(await client.pipeline('GET a', 'READONLY', 'GET a'), ['new', 'OK', 'old']);
  });
});
