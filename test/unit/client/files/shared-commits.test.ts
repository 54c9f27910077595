import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { FsError } from '../../../../src/base/errno.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { KIB } from '../../../../src/base/limits.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { SMALL_FILE_BYTES_MAX } from '../../../../src/client/files/limits.ts';
import { asPerson } from '../../../../src/client/files/person/as-person.ts';
import { writeFileAt } from '../../../../src/client/files/replace-file.ts';
import { treePath } from '../../../../src/client/files/tree-path.ts';
import { VFS_BODY_BYTES_MAX, VFS_GATHER_WAIT_MS } from '../../../../src/client/vfs/limits.ts';
import { identityOf } from '../../../../src/core/access/person.ts';
import { LEVEL } from '../../../../src/core/namespace/level.ts';
import { entriesNamedBy } from '../../../../src/core/namespace/operations.ts';
import { CONTENT_RECORD } from '../../../../src/core/namespace/paths/content-record.ts';
import { QuotaKind } from '../../../../src/gen/ringfs/v1/usage.ts';
import type { CommitOptions } from '../../../../src/ports/meta-service.ts';
import type { FileChange } from '../../../../src/ports/whole-files.ts';
import { ALICE, BOB, PERSON } from '../../../support/meta/homes-scene.ts';
import { sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { bytes, Cluster, ROOT, text } from '../../../support/mount/vfs-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

type Client = Pick<SceneMount, 'vfs'> & { readonly meta: Pick<SceneMount['meta'], 'commit'> };

interface Sent extends CommitOptions {
  readonly names: string[];
}

/** Records the commits of a client from now on. Each waits for `before`. */
function commitsOf({ meta }: Client, before: (sent: Sent) => unknown = () => undefined): Sent[] {
  const commits: Sent[] = [];
  const commit = meta.commit.bind(meta);
  meta.commit = async (ops, options) => {
    const names = [...new Set(ops.flatMap(entriesNamedBy).map(({ name }) => text(name)))];
    commits.push({ ...options, names });
    await before(commits.at(-1)!);
    return await commit(ops, options);
  };
  return commits;
}

const outcomes = async (calls: readonly Promise<unknown>[]): Promise<string[]> =>
  (await Promise.allSettled(calls)).map((each) =>
    each.status === 'fulfilled' ? 'ok' : (each.reason.code ?? each.reason.name),
  );

const namesIn = async (files: Files, path: string): Promise<string> => {
  const names: string[] = [];
  for await (const { name } of files.list(path)) names.push(name);
  return names.join(' ');
};

/** The change that makes a file. Changes that begin in one turn share their commit. */
function creation(parent: number, name: string, size = 1): FileChange {
  const content = { size, bytes: new Uint8Array(size).fill(name.charCodeAt(0)) };
  const entry = { parent: parent as Ino, name: bytes(name) };
  return { type: 'write', entry, old: undefined, content, newMarks: { mode: 0o644 } };
}

const create = ({ vfs }: Client, change: FileChange, ctx = ROOT): Promise<unknown> =>
  vfs.transact(ctx, [{ ...change.entry, ino: 0 }], [change]);

function withClient(test: (client: SceneMount, scene: MountScene) => Promise<void>): Promise<void> {
  return MountScene.run(async (scene) => test(await scene.mount('client', { worksAhead: false }), scene));
}

function inMemory(cluster = new Cluster()) {
  const mount = cluster.mount();
  const tree = { meta: mount.meta, files: mount.vfs };
  return { ...mount, cluster, tree, files: new Files(tree, ROOT.caller) };
}

describe('a small file', () => {
  it('is made or replaced in one commit, with its attributes', async () => {
    const client = inMemory();
    const { files } = client;
    const commits = commitsOf(client);
    const attributes = { uid: 7, gid: 8, mode: 0o640, mtime: { sec: 5, nsec: 0 } };
    const first = await files.write('file', 'one', { attributes, ifVersion: null });
    assert.deepEqual([first.uid, first.gid, first.mode, first.modified.getTime()], [7, 8, 0o640, 5000]);
    await using reader = await files.open('file');
    const second = await files.write('file', new Uint8Array(SMALL_FILE_BYTES_MAX), {
      ifVersion: first.version,
    });
    assert.deepEqual(second, await files.stat('file'));
    assert.deepEqual([commits.length, text((await reader.read(0, 9))[0]!)], [2, 'one']);
    await files.link('file', 'link');
    await files.write('file', 'three');
    assert.deepEqual([commits.length, await files.readText('link')], [4, 'three']);
  });

  for (const level of [LEVEL.boundRecords - 1, LEVEL.boundRecords]) {
    it(`gets a record of its own content at level ${level}`, async () => {
      const { tree, files } = inMemory(new Cluster(sharedMemoryMeta({ level })));
      const xattrs = [{ name: bytes(CONTENT_RECORD), value: bytes('{"etag":"e"}') }];
      const options = { content: [bytes('x')], caller: ROOT.caller, describe: () => ({ xattrs }) };
      for (const step of ['new', 'replaced', 'linked']) {
        if (step === 'linked') await files.link('file', 'link');
        const { attr } = await writeFileAt(tree, treePath('file'), options);
        const record = JSON.parse(text((await files.xattrs.get('file', CONTENT_RECORD))!));
        assert.deepEqual(record, { etag: 'e', ino: attr.ino, version: attr.dataVersion }, step);
      }
    });
  }

  it('is streamed while other bodies fill the memory, and gives its own back', async () => {
    const client = inMemory();
    const { files, vfs } = client;
    function* failing(): Generator<string> {
      yield 'part';
      throw new FsError('EIO');
    }
    await outcomes([files.write('a', 'a'), files.write('b', failing())]);
    await files.write('c', ['c', new Uint8Array(SMALL_FILE_BYTES_MAX)]);
    assert.ok(vfs.bodies.take(VFS_BODY_BYTES_MAX - 1));
    const commits = commitsOf(client);
    await files.write('d', ['1', '2', '3']);
    assert.deepEqual([commits.length, await files.readText('d')], [3, '123']);
  });

  it('is copied from a source that uses its buffer again', async () => {
    const { files } = inMemory();
    function* pieces(): Generator<Uint8Array> {
      const buffer = Buffer.alloc(2);
      for (const letter of 'abc') yield buffer.fill(letter);
    }
    await files.write('file', pieces());
    assert.equal(await files.readText('file'), 'aabbcc');
  });

  it('gets from a person only the attributes that she could set later', async () => {
    const { files, tree } = inMemory();
    await files.mkdir('open');
    await files.setAttributes('open', { mode: 0o2777, gid: 9 });
    await files.write('open/theirs', 'x', { mode: 0o666 });
    const own = { uid: ALICE, gid: ALICE };
    const alice = new Files(asPerson(tree, identityOf(ALICE, ALICE, [])), own);
    const writes = [
      alice.write('open/a', 'x', { attributes: { uid: BOB } }),
      alice.write('open/b', 'x', { attributes: { gid: BOB } }),
      alice.write('open/theirs', 'y', { attributes: { mode: 0o777 } }),
    ];
    assert.deepEqual(await outcomes(writes), ['EPERM', 'EPERM', 'EPERM']);
    assert.equal((await alice.write('open/c', 'x', { attributes: { mode: 0o2755 } })).mode, 0o755);
    assert.equal((await alice.write('open/d', '', { mode: 0o2755 })).mode, 0o755);
    assert.equal((await alice.write('open/theirs', 'y', { attributes: { mode: 0o666 } })).uid, 0);
  });
});

describe('concurrent changes', () => {
  it('share commits, and need no request beside them', () =>
    withClient(async (client) => {
      const { files, meta } = client;
      await files.mkdir('/a/b', { parents: true });
      await files.write('/a/b/old', 'x');
      const commits = commitsOf(client);
      const before = meta.stats().cacheMisses;
      const lane = async (number: number): Promise<void> => {
        await client.pause(number % 3);
        await files.mkdir(`/a/b/dir-${number}`);
        for (const name of ['x', 'y', 'x']) await files.write(`/a/b/${name}-${number}`, name);
        await files.remove(`/a/b/y-${number}`);
      };
      await Promise.all(Array.from({ length: 16 }, (_, number) => lane(number)));
      assert.equal(meta.stats().cacheMisses, before);
      assert.ok(commits.length <= (16 * 5) / 4, `${commits.length} commits`);
      assert.equal((await files.stat('/a/b')).size, 33);
    }));

  it('hide from a walk what they may change', () =>
    withClient(async ({ files, meta, vfs }) => {
      for (const path of ['/a/busy', '/a/closing', '/a/gone']) await files.mkdir(path, { parents: true });
      const inoOf = async (path: string): Promise<Ino> => (await files.stat(path)).ino as Ino;
      const [a, busy, closing] = [await inoOf('/a'), await inoOf('/a/busy'), await inoOf('/a/closing')];
      const commits = [
        op.makeNode(busy, 'new', 0o100644),
        op.setAttr(closing, { mode: 0 }),
        op.rmdir(a, 'gone'),
      ].map((each) => meta.commit([each]));
      const known = (parent: Ino, name: string): boolean =>
        meta.besideCommits.lookup(parent, bytes(name)) !== undefined;
      assert.deepEqual([known(a, 'busy'), known(busy, 'other')], [true, true]);
      assert.deepEqual(
        [known(busy, 'new'), known(a, 'closing'), known(closing, 'x'), known(a, 'gone')],
        [false, false, false, false],
      );
      await Promise.all(commits);
      assert.equal((await vfs.getattr(ROOT, busy)).size, 1);
    }));

  it('share a pack, and each reads its own bytes', async () => {
    const client = inMemory();
    const sizes = { a: 33 * KIB, b: 100 * KIB, c: SMALL_FILE_BYTES_MAX };
    await Promise.all(Object.entries(sizes).map(([name, size]) => create(client, creation(1, name, size))));
    assert.equal(client.blocks.puts.length, 1);
    const { meta, vfs } = client.cluster.mount();
    const reader = new Files({ meta, files: vfs }, ROOT.caller);
    for (const [name, size] of Object.entries(sizes)) {
      assert.ok((await reader.readText(name)) === name.repeat(size));
    }
  });

  it('share a commit only with those of the same user and login', async () => {
    const client = inMemory();
    const commits = commitsOf(client);
    const senders = [
      [0, 'ann'],
      [0, 'ben'],
      [0, undefined],
      [5, 'ann'],
    ] as const;
    const write = (name: string, [uid, login]: (typeof senders)[number]) =>
      writeFileAt(client.tree, treePath(name), { content: [], caller: { uid, gid: 0, pid: 0, login } });
    await Promise.all(
      ['x', 'y'].flatMap((name) => senders.map((sender, at) => write(`${name}${at}`, sender))),
    );
    assert.deepEqual(
      commits.map(({ uid, login, names }) => [uid, login, names]),
      senders.map((sender, at) => [...sender, [`x${at}`, `y${at}`]]),
    );
  });

  it('wait only briefly behind a commit that is held up', async () => {
    const client = inMemory();
    const [reached, released] = [deferred(), deferred()];
    commitsOf(client, ({ names }) => {
      if (!names.includes('slow')) return;
      reached.resolve();
      return released.promise;
    });
    const slow = create(client, creation(1, 'slow'));
    await reached.promise;
    const next = create(client, creation(1, 'next'));
    await new Promise(setImmediate);
    client.timers.advance(VFS_GATHER_WAIT_MS);
    await next;
    released.resolve();
    await slow;
  });
});

describe('a change in a shared commit fails alone', () => {
  /** Commits `bad` between two good changes in `directory`, and returns its outcome. */
  async function among(client: SceneMount, directory: string, bad: FileChange, ctx = ROOT): Promise<string> {
    const { ino } = await client.files.stat(directory);
    const commits = commitsOf(client);
    const changes = [creation(ino, 'a'), bad, creation(ino, 'z')];
    const [first, outcome = '', last] = await outcomes(changes.map((change) => create(client, change, ctx)));
    assert.deepEqual([first, last, commits[0]?.names.length], ['ok', 'ok', 3]);
    assert.deepEqual(
      [await client.files.readText(`${directory}/a`), await client.files.readText(`${directory}/z`)],
      ['a', 'z'],
    );
    return outcome;
  }

  it('if its precondition does not hold', () =>
    withClient(async (client) => {
      await client.files.write('/taken', 'old');
      const commits = commitsOf(client);
      assert.equal(await among(client, '/', creation(1, 'taken')), 'EAGAIN');
      assert.deepEqual([commits.length, await client.files.readText('/taken')], [2, 'old']);
    }));

  it('if its directory has gone', () =>
    withClient(async (client) => {
      await client.files.mkdir('/gone');
      const { ino } = await client.files.stat('/gone');
      await client.files.remove('/gone');
      assert.match(await among(client, '/', creation(ino, 'file')), /ENOENT|ESTALE/);
    }));

  it('if its quota is full', () =>
    withClient(async (client) => {
      await client.files.mkdir('/full');
      const { ino } = await client.files.stat('/full');
      const target = { kind: QuotaKind.DIRECTORY, id: ino };
      await client.meta.quotas.change({ target, bytes: { value: 100 }, force: false });
      assert.equal(await among(client, '/full', creation(ino, 'big', 101)), 'EDQUOT');
    }));

  it('if the leader refuses it to the key', () =>
    withClient(async ({ files }, scene) => {
      for (const name of ['/home', '/closed']) await files.mkdir(name);
      await files.setAttributes('/home', { uid: ALICE });
      const addresses = [await scene.cluster.addressOfKey('key', PERSON)];
      const alice = await scene.mount('alice', { worksAhead: false, client: { addresses } });
      const ctx = { caller: { uid: ALICE, gid: ALICE, pid: 0 } };
      assert.equal(
        await among(alice, '/home', creation((await files.stat('/closed')).ino, 'x'), ctx),
        'EACCES',
      );
      // The key cannot make a file for another owner, so the content goes into the old inode.
      const old = await files.write('/home/theirs', 'old', { mode: 0o666 });
      const written = await new Files({ meta: alice.meta, files: alice.vfs }, ctx.caller).write(
        '/home/theirs',
        'new',
      );
      assert.deepEqual([written.ino, written.uid, await files.readText('/home/theirs')], [old.ino, 0, 'new']);
    }));

  it('if another one takes its name', async () => {
    const client = inMemory();
    const changes = [creation(1, 'a'), creation(1, 'same'), creation(1, 'same', 2), creation(1, 'z')];
    assert.deepEqual(await outcomes(changes.map((each) => create(client, each))), [
      'ok',
      'ok',
      'EAGAIN',
      'ok',
    ]);
    await client.files.link('same', 'link');
    const { version: linked } = await client.files.stat('same');
    const writes = ['same', 'link'].map((name) => client.files.write(name, name, { ifVersion: linked }));
    assert.deepEqual(await outcomes(writes), ['ok', 'VersionMismatch']);
  });

  it('if it cannot be encoded', async () => {
    const client = inMemory();
    const callers = [{ caller: { ...ROOT.caller, gid: -1 } }, ROOT];
    const calls = callers.map((ctx, at) => create(client, creation(1, `f${at}`), ctx));
    assert.deepEqual(await outcomes(calls), ['EIO', 'ok']);
  });

  it('if its caller gives up before it is sent', async () => {
    const client = inMemory();
    const aborted = { ...ROOT, signal: AbortSignal.abort() };
    const calls = [create(client, creation(1, 'a'), aborted), create(client, creation(1, 'b'))];
    assert.deepEqual([await outcomes(calls), await namesIn(client.files, '/')], [['EINTR', 'ok'], 'b']);
  });

  it('but is given up on its way only if all callers give up', async () => {
    for (const [count, expected] of [
      [1, 'ok'],
      [2, 'EINTR'],
    ] as const) {
      const client = inMemory();
      const controllers = [new AbortController(), new AbortController()];
      commitsOf(client, ({ signal }) => {
        for (const controller of controllers.slice(0, count)) controller.abort();
        if (signal?.aborted === true) throw new FsError('EINTR');
      });
      const calls = controllers.map(({ signal }, at) =>
        create(client, creation(1, `f${at}`), { ...ROOT, signal }),
      );
      assert.deepEqual(await outcomes(calls), [expected, expected]);
    }
  });

  it('but is not sent again if it may have taken effect', async () => {
    const client = inMemory();
    const commits = commitsOf(client, ({ onDoubt }) => {
      onDoubt?.(() => Promise.reject(new FsError('EIO')));
      throw new FsError('EACCES');
    });
    const calls = ['a', 'b'].map((name) => create(client, creation(1, name)));
    assert.deepEqual([await outcomes(calls), commits.length], [['EACCES', 'EACCES'], 1]);
  });
});
