import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { connect, type RingFs } from '../../src/library/index.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { RINGFS_MAIN, ringfs, sh, shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';

useCommandThread();

const NOBODY = 65_534;

describe('snapshots of a real cluster', () => {
  let cluster: TestCluster;
  let library: RingFs;
  const local = mkdtempSync(path.join(tmpdir(), 'ringfs-snapshots-'));
  const original = path.join(local, 'original');
  const command = (...args: string[]) => ringfs(...args, '--data', cluster.data);
  const ok = (...args: string[]): string => {
    const { status, stdout, stderr } = command(...args);
    assert.equal(status, 0, stderr);
    return stdout;
  };
  /** What rsync would have to change to make `copy` equal to the original. */
  const differences = (copy: string): string => sh(`rsync -aHAXnci --delete ${original}/ ${copy}/`);

  before(async () => {
    cluster = await TestCluster.startSingle();
    library = await connect({ servers: cluster.addresses });
    mkdirSync(cluster.path('p/sub'), { recursive: true });
    sh(
      `head -c 5000000 /dev/urandom >big; head -c 3000 /dev/urandom >sub/small; echo secret >secret
       ln sub/small hard; ln -s sub/small link; mkfifo pipe; truncate -s 1M sparse; chown 7:8 hard
       setfacl -m u:5:r big; setfacl -d -m u:6:rx sub; cp -a . ${original}`,
      cluster.path('p'),
    );
    assert.equal(ok('snapshot', 'create', '/p', 'first'), 'took the snapshot first of /p\n');
    sh('chmod 600 secret; rm big link; echo more >>hard; mv sub moved', cluster.path('p'));
    ok('gc', '--now');
  });
  after(async () => {
    await library.close();
    await cluster.remove();
    rmSync(local, { recursive: true });
  });

  it('show the old tree in .snapshots, to ordinary programs', () => {
    assert.equal(differences(cluster.path('p/.snapshots/first')), '');
    // The list also has a point of the history, if the clock has just passed a round time.
    const named = readdirSync(cluster.path('p/moved/.snapshots')).filter((name) => !/^\d{4}-.*Z$/.test(name));
    assert.deepEqual(named, ['first']);
    assert.ok(!readdirSync(cluster.path('p')).includes('.snapshots'));
    assert.equal(
      sh('tar -c .snapshots | tar -tv | grep -c " link to .snapshots/first/"', cluster.path('p')),
      '1\n',
    );
    sh('cp .snapshots/first/hard hard', cluster.path('p'));
    assert.deepEqual(readFileSync(cluster.path('p/hard')), readFileSync(path.join(original, 'hard')));
    assert.throws(() => writeFileSync(cluster.path('p/.snapshots/first/big'), ''), { code: 'EROFS' });
  });

  it('show another user nothing that a later chmod has closed', () => {
    chmodSync(path.dirname(cluster.mount), 0o755);
    const cat = (name: string) =>
      spawnSync('cat', [cluster.path('p/.snapshots/first', name)], {
        uid: NOBODY,
        gid: NOBODY,
        cwd: '/',
        stdio: ['ignore', 'ignore', 'pipe'],
      });
    assert.equal(cat('sparse').status, 0);
    assert.match(String(cat('secret').stderr), /Permission denied/);
  });

  it('can be mounted, and read by commands and programs', async () => {
    const at = path.join(local, 'at');
    mkdirSync(at);
    assert.match(command('mount', at, '-o', 'at=none').stderr, /there is no snapshot none/);
    ok('mount', at, '-o', 'at=first');
    try {
      assert.equal(differences(at), '');
      assert.throws(() => writeFileSync(path.join(at, 'new'), ''), { code: 'EROFS' });
    } finally {
      assert.equal(ringfs('umount', at).status, 0);
    }
    assert.equal(ok('cat', '--at', 'first', '/secret'), 'secret\n');
    await using past = await connect({ servers: cluster.addresses, at: 'first' });
    assert.equal((await past.stat('/big')).size, 5_000_000);
    await assert.rejects(past.write('/big', 'x'), { code: 'EROFS' });
  });

  it('are restored, but never over anything', () => {
    const refused = command('snapshot', 'restore', 'first');
    assert.deepEqual([refused.status, /\/p: it exists.*--to/s.test(refused.stderr)], [1, true]);
    ok('snapshot', 'restore', 'first', '--to', '/again');
    assert.equal(differences(cluster.path('again')), '');
    assert.deepEqual(readdirSync(cluster.mount), ['again', 'p']);
    rmSync(cluster.path('again'), { recursive: true });
  });

  it('are not needed to undelete, compare and clone, with paths on the mount', async () => {
    const tree = cluster.path('tree');
    ok('restore', cluster.path('p'), '--at', 'first', '--to', tree);
    const at = JSON.parse(ok('history', tree, '--json')).versions[0].at;
    rmSync(tree, { recursive: true });
    assert.equal((await library.history.undelete('/tree')).at, at);
    assert.equal(differences(tree), '');
    ok('clone', tree, '/clone');
    // The question makes a moment, which has the clone too.
    const from = (await library.history.versions('/tree').next()).value!.at!;
    sh('rm big', cluster.path('clone'));
    assert.match(ok('history', cluster.path('clone')), /deleted big +ringfs undelete \S+\/clone\/big\n/);
    sh('mv sub moved', tree);
    assert.equal(ok('diff', tree, '--from', from), 'renamed  /tree/sub/ -> /tree/moved/\n');
    const { replaced } = JSON.parse(ok('restore', tree, '--at', at, '--replace', '--json'));
    assert.equal(differences(tree), '');
    for (const name of ['tree', 'clone', replaced]) rmSync(cluster.path(name), { recursive: true });
  });

  it('are taken of paths on the mount, as are retentions, quotas, watches and purges', async () => {
    const inner = cluster.path('work/p');
    mkdirSync(inner, { recursive: true });
    writeFileSync(`${inner}/key`, 'secret');
    const json = (...args: string[]) => JSON.parse(ok(...args, '--json').split('\n')[0]!);
    const within = (directory: string, words: string) =>
      sh(`${process.execPath} ${RINGFS_MAIN} ${words} --data ${cluster.data}`, directory);
    assert.match(ok('snapshot', 'create', inner, 'inner'), / of \/work\/p\n/);
    assert.match(ok('snapshot', 'restore', 'inner', '--to', `${inner}2`), /^restored \/work\/p2:/);
    assert.match(ok('quota', 'set', inner, '--files', '9'), / \/work\/p /);
    assert.match(within(inner, 'retention set . 2d'), /^\/work\/p keeps/);
    // The tree has a /p too.
    assert.match(within(path.dirname(inner), 'retention unset p --force'), /^\/work\/p has no/);
    const { cursor } = json('watch', inner, '--once');
    sh('rm key; sync .', inner);
    assert.equal(json('watch', inner, '--once', '--since', cursor).path, '/work/p/key');
    assert.match(ok('purge', `${inner}/key`, '--dry-run'), /^to forget of \/work\/p\/key:/);
    ok('snapshot', 'delete', 'inner');
    rmSync(cluster.path('work'), { recursive: true });
  });

  it('refuse a path that both the tree and the mount have', () => {
    mkdirSync(cluster.path(cluster.mount), { recursive: true });
    assert.match(command('quota', 'get', cluster.mount).stderr, /can mean/);
    assert.equal(JSON.parse(ok('quota', 'get', `/${cluster.mount}`, '--json')).quota.path, cluster.mount);
    rmSync(cluster.path(cluster.mount.split('/')[1]!), { recursive: true });
    assert.equal(JSON.parse(ok('quota', 'get', cluster.mount, '--json')).quota.path, '/');
  });

  it('have a database that opens, although it was being written', async () => {
    mkdirSync(cluster.path('db'));
    const writer = spawn('sqlite3', [cluster.path('db/t.db')], { stdio: ['pipe', 'pipe', 'inherit'] });
    const insert = 'begin; insert into a values(randomblob(3000)); insert into b values(1); commit;\n';
    writer.stdin.write('create table a(x); create table b(x); select 1;\n');
    writer.stdout.on(
      'data',
      () => writer.stdin.writableEnded || writer.stdin.write(`${insert.repeat(5)}select 1;\n`),
    );
    await once(writer.stdout, 'data');
    for (const name of ['db1', 'db2', 'db3']) {
      await library.snapshots.create(name, '/db');
      await library.snapshots.restore(name, { to: `/${name}` });
      const query = 'pragma integrity_check; select (select count(*) from a) = count(*) from b';
      assert.equal(await shAsync(`sqlite3 ${cluster.path(name, 't.db')} '${query}'`), 'ok\n1\n');
    }
    writer.stdin.end();
    await once(writer, 'exit');
  });

  it('lose a purged file, which is then in no file of the server', async () => {
    mkdirSync(cluster.path('s'));
    // Inline, in a pack beside other files, and in blocks. Noise is stored without compression.
    const contents = [20, 9_000, 300_000].map((size) => randomBytes(size));
    const others = Array.from({ length: 8 }, () => randomBytes(9_000));
    mkdirSync(cluster.path('s/keys'));
    for (const [at, content] of others.entries()) writeFileSync(cluster.path(`s/${at}`), content);
    for (const [at, content] of contents.slice(1).entries()) {
      writeFileSync(cluster.path(`s/keys/${at}`), content);
    }
    writeFileSync(cluster.path('s/keys/small'), contents[0]!, { flush: true });
    ok('snapshot', 'create', '/s', 'keys');
    const stored = (): boolean[] => {
      const entries = readdirSync(cluster.data, { recursive: true, withFileTypes: true });
      const files = entries
        .filter((each) => each.isFile())
        .map((each) => path.join(each.parentPath, each.name));
      const all = files.map((file) => (existsSync(file) ? readFileSync(file) : Buffer.of()));
      return contents.map((content) => all.some((file) => file.includes(content.subarray(0, 20))));
    };
    assert.match(command('purge', '/s/keys', '--yes').stderr, /delete it first/);
    rmSync(cluster.path('s/keys'), { recursive: true });
    assert.equal(command('purge', '/s/keys').status, 2);
    assert.deepEqual(stored(), [true, true, true]);
    // The reaper asks the library in this process too, so the event loop must run.
    const purge = `${process.execPath} ${RINGFS_MAIN} purge /s/keys --yes --wait --data ${cluster.data}`;
    // A moment between the creation of a file and its write keeps one more version, which is empty.
    assert.match(await shAsync(purge), /[3-6] versions of 3 files, 301\.8 KiB.*gaps: keys/s);
    assert.deepEqual(stored(), [false, false, false]);
    assert.throws(() => readFileSync(cluster.path('s/.snapshots/keys/keys/0')), { code: 'ENODATA' });
    assert.deepEqual(readFileSync(cluster.path('s/.snapshots/keys/7')), others[7]);
    assert.match(ok('snapshot', 'list'), /keys .*lacks purged files/);
  });

  it('are listed and fetched past the purged files, which the commands name', () => {
    const fetched = path.join(local, 'fetched');
    for (const words of [['ls', '/keys'], ['ls', '-R'], ['find'], ['du'], ['get', '/', fetched]]) {
      const { status, stderr } = command(...words, '--at', 'keys');
      assert.equal(status, 1);
      assert.match(stderr, /\/keys\/0: .*\/keys\/small: .*left out 3 files/s);
    }
    assert.equal(readdirSync(fetched).length, 9);
  });

  it('stay as they are in dry runs, and so does all else', async () => {
    await library.quotas.set({ path: '/s' }, { files: 99 });
    ok('client', 'add', 'dry');
    const state = async () => {
      const { retentions, oldest } = await library.retentions.list();
      const names = [readdirSync(cluster.mount), readdirSync(cluster.path('p'))];
      const [snapshots, quotas] = [await library.snapshots.list(), await library.quotas.list()];
      return { retentions, oldest, names, snapshots, quotas, clients: ok('client', 'list') };
    };
    const before = await state();
    for (const [line, expected] of Object.entries({
      'restore /p --at first --replace': /^would restore.*would be \/p.replaced/s,
      'undelete /p --at first': /^would bring back.* \/p\/big\n.*\/p\/sub: it was moved/s,
      'snapshot restore first big': /^would restore \/p\/big/,
      'snapshot delete first': /^would delete: first/,
      'snapshot schedule /p often --every 1h --keep 1': /^often would take/,
      'retention set /p off --force': /would delete all its history/,
      'retention unset /': /would delete all its history, and needs --force/,
      'quota remove /s': /^would remove the quota of \/s/,
      'gc --history 0 --now': /would delete all history.*would end the grace period/s,
      'rm -r /p': /would remove \/p\/moved\/small\n/,
      'client revoke dry': /would revoke dry/,
    })) {
      assert.match(ok(...line.split(' '), '--dry-run'), expected);
    }
    assert.deepEqual(await state(), before);
  });

  it('let programs copy a real .snapshots', () => {
    sh('mkdir -p real/.snapshots/sub; echo x >real/.snapshots/sub/f; echo y >real/.snapshots/g', local);
    for (const copy of ['cp -a real/. $0', 'rsync -a real/ $0', 'tar -cC real . | tar -xC $0']) {
      const steps = `mkdir $0; touch $0/x; rm $0/x; ls $0/.snapshots; ${copy}; diff -r real $0; rm -r $0`;
      sh(`sh -ec '${steps}' ${cluster.path('real')}`, local);
    }
  });

  it('let programs make a .snapshots of any type in their own directories, after other entries', () => {
    sh('mkdir -p late/d/.snapshots late/f late/l; touch late/d/a late/f/a late/l/a late/f/.snapshots', local);
    sh('ln -s a late/l/.snapshots', local);
    const copy = cluster.path('late');
    const entries = 'd d/a d/.snapshots f f/a f/.snapshots l l/a l/.snapshots';
    sh(
      `mkdir ${copy} && tar -cC late --no-recursion ${entries} | tar -xC ${copy} && diff -r late ${copy}`,
      local,
    );
    // cp copies in the order of the inode numbers, which rise on a mount.
    sh(`cp -r ${copy} ${copy}2 && diff -r late ${copy}2 && rm -r ${copy} ${copy}2`, local);
  });

  it('let programs make a .snapshots in a directory that has a past', () => {
    sh('mkdir -p empty/.snapshots file; echo x >file/.snapshots', local);
    const ways = {
      'cp -r $0/empty/. .': 'd',
      'cp -r $0/empty/.snapshots .': 'd',
      'cp -r $0/empty/.snapshots .snapshots': 'd',
      'rsync -r $0/empty/ .': 'd',
      'mkdir .snapshots': 'd',
      'mkdir -p .snapshots/': 'd',
      'mkdir d; mv d .snapshots': 'd',
      'cp -r $0/file/. .': 'f',
      'rsync -r $0/file/ .': 'f',
      'tar -cC $0/file . | tar -x': 'f',
      'echo x >.snapshots': 'f',
      'ln -sT x .snapshots': 'l',
    };
    sh('mkdir used; touch used/x; rm used/x', cluster.path());
    for (const [way, type] of Object.entries(ways)) {
      const steps = `test -d .snapshots; ${way}; find . -mindepth 1 -printf "%P %y"; rm -r .snapshots`;
      assert.equal(sh(`sh -ec '${steps}' ${local}`, cluster.path('used')), `.snapshots ${type}`, way);
    }
    sh('rmdir used', cluster.path());
  });

  it('show the past to programs that are told to copy from it', () => {
    const ways = [
      'cp -r --parents .snapshots/first/secret $0',
      'rsync -R .snapshots/first/secret $0',
      'echo .snapshots/first/secret | rsync --files-from=- . $0',
      'ln -s $PWD/.snapshots/first $0/link; mkdir -p $0/.snapshots/first; cp $0/link/secret $0/.snapshots/first',
    ];
    for (const way of ways) {
      const steps = `mkdir -p .snapshots/first; ${way}; cat $0/.snapshots/first/secret`;
      const copy = mkdtempSync(path.join(local, 'copy-'));
      assert.equal(sh(`sh -ec '${steps}' ${copy}`, cluster.path('p')), 'secret\n', way);
    }
  });

  it('pass fsck, and give their space back', async () => {
    const list = () => JSON.parse(ok('snapshot', 'list', '--json'));
    const { blocks, namespace } = JSON.parse(ok('fsck', '--json'));
    assert.ok(list().heldBytes >= 5_000_000 && blocks.bytes >= 5_000_000);
    assert.equal(blocks.good, namespace.blocks);
    assert.equal(command('snapshot', 'delete', 'first', 'none').status, 1);
    ok('snapshot', 'delete', 'first', 'db1', 'db2', 'db3', 'keys');
    // The leader frees the files of the last test in the background, which adds rows to the past.
    const left = await until('no row of the past is left', () => {
      ok('gc', '--history', '0', '--now');
      const listed = list();
      return listed.pastRows === 0 && listed;
    });
    assert.deepEqual(left, { snapshots: [], schedules: [], pastRows: 0, heldBytes: 0 });
  });
});
