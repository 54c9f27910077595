import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { type Finished, RINGFS_SCRIPT, ringfs, TestCluster } from '../support/processes/test-cluster.ts';

const AT_TERMINAL = fileURLToPath(new URL('../support/processes/at-terminal.js', import.meta.url));

useCommandThread();

describe('the commands for files', () => {
  let cluster: TestCluster;
  const local = mkdtempSync(path.join(tmpdir(), 'ringfs-files-'));
  before(async () => {
    cluster = await TestCluster.startSingle();
  });
  after(async () => {
    await cluster.remove();
    rmSync(local, { recursive: true });
  });

  const run = (...args: string[]): Finished => ringfs(...args, '--data', cluster.data);
  /** Standard output of a command that succeeds. */
  const output = (...args: string[]): string => {
    const { status, stdout, stderr } = run(...args);
    assert.equal(status, 0, stderr);
    return stdout;
  };
  const fails = (pattern: RegExp, ...args: string[]): void => {
    const { status, stderr } = run(...args);
    assert.equal(status, 1, stderr);
    assert.match(stderr, pattern);
  };

  const atTerminal = (lines: readonly string[][]): { statuses: number[]; stdout: string; stderr: string } => {
    const all = JSON.stringify(lines.map((args) => [...args, '--data', cluster.data]));
    const { stdout, stderr } = spawnSync(process.execPath, [AT_TERMINAL, all], {
      encoding: 'utf8',
      cwd: local,
    });
    assert.doesNotMatch(stderr, /unexpected failure/);
    return { statuses: JSON.parse(stdout.slice(stdout.lastIndexOf('\n'))) as number[], stdout, stderr };
  };

  it('copy a tree in, within the cluster, and out again', () => {
    const tree = path.join(local, 'tree');
    mkdirSync(path.join(tree, 'sub', 'empty'), { recursive: true, mode: 0o750 });
    writeFileSync(path.join(tree, 'big'), randomBytes(5_000_000), { mode: 0o600 });
    writeFileSync(path.join(tree, 'sub', 'two.log'), 'two\n');
    symlinkSync('big', path.join(tree, 'link'));
    utimesSync(path.join(tree, 'sub', 'two.log'), 1_000_000, 1_000_000);
    utimesSync(path.join(tree, 'sub'), 2_000_000, 2_000_000);
    output('put', tree, '/');
    output('cp', '-r', '/tree', '/copy');
    output('get', '/copy', path.join(local, 'back'));
    // Times of links are not copied.
    const format = ['-type', 'l', '-printf', '%P %l\\n', '-o', '-printf', '%P %y %m %.13T@\\n'];
    const listing = (folder: string): string[] =>
      execFileSync('find', ['.', ...format], { cwd: folder, encoding: 'utf8' })
        .split('\n')
        .sort();
    assert.deepEqual(listing(path.join(local, 'back')), listing(tree));
    assert.deepEqual(readFileSync(path.join(local, 'back', 'big')), readFileSync(path.join(tree, 'big')));
    assert.deepEqual(readFileSync(cluster.path('copy', 'big')), readFileSync(path.join(tree, 'big')));
    const again = JSON.parse(output('put', '--json', tree, '/')) as { files: number; bytes: number };
    assert.deepEqual([again.files, again.bytes], [3, 0]);
  });

  it('list, search, add up, move and remove', () => {
    assert.equal(output('ls', '/tree'), 'big\nlink\nsub\n');
    assert.equal(output('find', '/tree', '-name', '*.log', '-size', '-1k'), '');
    assert.equal(output('find', '/tree', '-name', '*.log'), '/tree/sub/two.log\n');
    assert.match(output('du', '-sb', '/tree'), /^50000\d\d\t\/tree\n$/);
    assert.equal(output('cat', 'tree/sub/two.log'), 'two\n');
    output('mkdir', '-p', '/moved/here');
    output('mv', '/tree', '/copy', '/moved/here');
    assert.equal(output('ls', '/moved/here'), 'copy\ntree\n');
    fails(/\/moved: the directory is not empty\n {2}.*add -r/, 'rm', '/moved');
    output('rm', '-r', '/moved');
    assert.deepEqual(JSON.parse(output('ls', '--json', '/')), []);
    fails(/\/moved: there is no such file or directory/, 'stat', '/moved');
  });

  it('copy a file that differs although its size and time are equal', () => {
    const [source, back] = [path.join(local, 'release'), path.join(local, 'release.back')];
    const copiedBytes = (): number[] =>
      [output('put', '--json', source, '/release'), output('get', '--json', '/release', back)].map(
        (text) => (JSON.parse(text) as { bytes: number }).bytes,
      );
    // Inline data; and a whole block with a short one behind it.
    for (const content of [Buffer.from('1.0.1'), randomBytes((4 << 20) + 100)]) {
      for (const changed of [0, content.length - 1, 0]) {
        content[changed]! ^= 1;
        writeFileSync(source, content);
        utimesSync(source, 499_162_500, 499_162_500);
        assert.deepEqual(copiedBytes(), [content.length, content.length]);
        assert.ok(readFileSync(back).equals(content));
      }
    }
    chmodSync(source, 0o751);
    assert.deepEqual(copiedBytes(), [0, 0]);
    assert.equal(statSync(back).mode & 0o777, 0o751);
    output('rm', '/release');
  });

  it('name a bad path, wherever it stands', () => {
    writeFileSync(cluster.path('f'), 'f');
    symlinkSync('loop', cluster.path('loop'));
    const lines = ['/../x', '/loop/x'].flatMap((bad) => [
      ...['ls', 'cat', 'stat', 'info', 'du', 'find', 'rm', 'mkdir', 'get'].map((command) => [command, bad]),
      ...['mv', 'cp'].flatMap((command) => [
        [command, bad, '/g'],
        [command, '/f', bad],
      ]),
      ['put', '-', bad],
      ['find', '-newer', bad],
    ]);
    const { statuses, stderr } = atTerminal(lines);
    assert.deepEqual(statuses, Array(lines.length).fill(1));
    assert.equal(stderr.match(/^ringfs: \/(\.\.|loop)\/x: /gm)?.length, lines.length, stderr);
  });

  it('refuse to copy a directory into itself under another name, and take an empty pattern', () => {
    mkdirSync(cluster.path('d', 'sub'), { recursive: true });
    symlinkSync('d/sub', cluster.path('alias'));
    const copies = ['/./d/x', '/alias/x'].map((to) => ['cp', '-r', '/d', to]);
    const { statuses, stderr } = atTerminal([...copies, ['find', '-name', '']]);
    assert.deepEqual(statuses, [1, 1, 0]);
    assert.equal(stderr.match(/cannot be copied into itself/g)?.length, 2);
  });

  it('keep control characters of names and link targets from a terminal, but not from a pipe', () => {
    const name = '\u001b[31mRED\u009b\nfake';
    mkdirSync(cluster.path('odd'));
    writeFileSync(cluster.path('odd', name), 'x');
    symlinkSync(name, cluster.path('odd', 'link'));
    const { statuses, stdout, stderr } = atTerminal([
      ['ls', '-l', '/odd'],
      ['ls', '--json', '/odd'],
      ['stat', '/odd/link', `/odd/${name}`],
      ['info', `/odd/${name}`],
      ['du', '-a', '/odd'],
      ['find', '/odd'],
      ['sync', '--verbose', 'synced', '/odd'],
      ['mkdir', `/odd/${name}`],
      ['mv', '/f', `/${name}/`],
    ]);
    assert.deepEqual(statuses, [0, 0, 0, 0, 0, 0, 0, 1, 1], stderr);
    assert.match(stdout, /link -> \?\[31mRED\?\?fake/);
    assert.doesNotMatch(stdout + stderr, /[^\P{Cc}\n\t]|^fake/mu);
    assert.ok(output('ls', '-l', '/odd').includes(`link -> ${name}`));
  });

  it('do not overwrite a source with a later one of the same name', () => {
    for (const root of [cluster.mount, local]) {
      for (const name of ['first', 'second']) {
        mkdirSync(path.join(root, name));
        writeFileSync(path.join(root, name, 'same'), name);
      }
      mkdirSync(path.join(root, 'into'));
    }
    const ends = { get: ['/', local], put: [local, '/'], cp: ['/', '/'], mv: ['/', '/'] } as const;
    for (const [command, [from, to]] of Object.entries(ends)) {
      const sources = ['first', 'second'].map((name) => path.join(from, name, 'same'));
      fails(/second\/same: .*first\/same has the same name/, command, ...sources, path.join(to, 'into'));
      const target = path.join(to === '/' ? cluster.mount : local, 'into', 'same');
      assert.equal(readFileSync(target, 'utf8'), 'first', command);
      rmSync(target);
    }
    assert.equal(output('cat', '/second/same'), 'second');
  });

  it('do not write through a link that an earlier copy has left in the target', () => {
    const source = path.join(local, 'app');
    const copies = [
      ['put', source, '/'],
      ['cp', '-r', '/app', '/into'],
      ['get', '/app', path.join(local, 'into')],
    ];
    const targets = [cluster.path('app'), cluster.path('into', 'app'), path.join(local, 'into', 'app')];
    const contents = (name: string): string[] =>
      targets.map((target) => readFileSync(path.join(target, name), 'utf8'));
    mkdirSync(path.join(source, 'v1'), { recursive: true });
    writeFileSync(path.join(source, 'v1', 'conf'), 'old');
    symlinkSync('v1/conf', path.join(source, 'conf'));
    symlinkSync('v1', path.join(source, 'work'));
    for (const args of copies) output(...args);

    rmSync(path.join(source, 'conf'));
    writeFileSync(path.join(source, 'conf'), 'newer');
    for (const args of copies) output(...args);
    assert.deepEqual(contents('v1/conf'), ['old', 'old', 'old']);
    assert.deepEqual(contents('conf'), ['newer', 'newer', 'newer']);

    unlinkSync(path.join(source, 'work'));
    mkdirSync(path.join(source, 'work'));
    writeFileSync(path.join(source, 'work', 'conf'), 'newest');
    for (const [i, args] of copies.entries()) {
      fails(/app\/work is a symbolic link/, ...args);
      unlinkSync(path.join(targets[i]!, 'work'));
      output(...args);
    }
    assert.deepEqual(contents('v1/conf'), ['old', 'old', 'old']);
  });

  it('keep the holes of a file, and take no time for them when they compare it', () => {
    const [source, back] = [path.join(local, 'sparse'), path.join(local, 'sparse-back')];
    const size = 10 ** 12;
    const writeAt = (file: string, offset: number): void => {
      const fd = openSync(file, 'r+');
      writeSync(fd, 'data', offset);
      closeSync(fd);
      utimesSync(file, 1000, 1000);
    };
    const unchanged = (...args: string[]): number =>
      (JSON.parse(output(...args, '--json')) as { unchanged: number }).unchanged;
    writeFileSync(source, 'start');
    truncateSync(source, size);
    writeAt(source, size / 2);
    assert.deepEqual([unchanged('put', source, '/sparse'), unchanged('get', '/sparse', back)], [0, 0]);
    assert.equal(statSync(back).size, size);
    assert.ok(statSync(back).blocks < 1000);
    assert.equal(unchanged('put', back, '/sparse'), 1);
    writeAt(back, size / 4);
    assert.equal(unchanged('put', back, '/sparse'), 0);
  });

  it('do not replace a local pipe or device by a file', () => {
    const pipe = path.join(local, 'target-pipe');
    execFileSync('mkfifo', [pipe]);
    fails(/the target is no regular file/, 'get', '/f', pipe);
    assert.ok(statSync(pipe).isFIFO());
    // Like /dev/stdout, whatever that descriptor is.
    const link = path.join(local, 'target-descriptor');
    symlinkSync('/proc/self/fd/999', link);
    fails(/the target is no regular file/, 'get', '/f', link);
  });

  it('count what they store from standard input', () => {
    const args = ['put', '-', '/stdin', '--data', cluster.data];
    assert.match(execFileSync(RINGFS_SCRIPT, args, { input: 'hello', encoding: 'utf8' }), /^1 file, 5 B/);
  });

  it('fail if the only source is a pipe, which is not copied', () => {
    const pipe = path.join(local, 'source-pipe');
    execFileSync('mkfifo', [pipe]);
    fails(/nothing was copied\n {2}.*ringfs put - PATH/, 'put', pipe, '/piped');
  });

  it('say what to do when the cluster is stopped', async () => {
    await cluster.stop();
    fails(/no server answers.*\n {2}start the cluster with: ringfs up/, 'ls', '/');
  });
});
