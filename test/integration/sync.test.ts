import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, describe, it } from 'node:test';
import {
  environment,
  RINGFS_MAIN,
  ringfs,
  sh,
  TestCluster,
  until,
} from '../support/processes/test-cluster.ts';

const FILES = 60;

describe('ringfs sync', () => {
  let cluster: TestCluster;
  const laptops = mkdtempSync(path.join(tmpdir(), 'ringfs-sync-'));
  before(async () => {
    cluster = await TestCluster.startSingle();
  });
  after(async () => {
    rmSync(laptops, { recursive: true, force: true });
    await cluster.remove();
  });

  const folder = (name: string): string => path.join(laptops, name);
  const argsOf = (name: string, remote: string, more: readonly string[]): string[] => [
    'sync',
    folder(name),
    remote,
    '--data',
    cluster.data,
    ...more,
  ];
  const sync = (name: string, remote: string, ...more: string[]): string => {
    const { status, stdout, stderr } = ringfs(...argsOf(name, remote, more));
    assert.equal(status, 0, stderr);
    return stdout;
  };
  const start = (name: string, remote: string, ...more: string[]): ReturnType<typeof spawn> =>
    spawn(process.execPath, [RINGFS_MAIN, ...argsOf(name, remote, more)], {
      env: environment(),
      stdio: ['ignore', 'ignore', 'pipe'],
    });

  it('gives a new top directory the mode of the other side', () => {
    mkdirSync(folder('private'), { mode: 0o700 });
    sync('private', '/private');
    sync('private-too', '/private');
    assert.equal(statSync(folder('private-too')).mode & 0o777, 0o700);
  });

  it('brings two folders and a mount together, and keeps both versions of a conflict', () => {
    mkdirSync(folder('a'));
    writeFileSync(path.join(folder('a'), 'notes.txt'), 'old');
    sync('a', '/notes');
    sync('b', '/notes');
    writeFileSync(path.join(folder('a'), 'notes.txt'), 'of a');
    writeFileSync(path.join(folder('b'), 'notes.txt'), 'of b');
    sync('a', '/notes');
    assert.match(sync('b', '/notes'), /conflict: your version of notes\.txt is now notes \(conflict of /);
    const [copy = ''] = ringfs('conflicts', folder('b')).stdout.trim().split('\n');
    sync('a', '/notes');
    for (const root of [folder('a'), folder('b'), cluster.path('notes')]) {
      assert.equal(readFileSync(path.join(root, 'notes.txt'), 'utf8'), 'of a');
      assert.equal(readFileSync(path.join(root, copy), 'utf8'), 'of b');
    }
  });

  it('goes on after it was killed', async () => {
    mkdirSync(folder('many'));
    for (let i = 0; i < FILES; i++) writeFileSync(path.join(folder('many'), String(i)), `content ${i}`);
    const killed = start('many', '/many');
    const exit = once(killed, 'exit');
    const arrived = (): number =>
      existsSync(cluster.path('many')) ? readdirSync(cluster.path('many')).length : 0;
    await until('the first file is in the cluster', () => arrived() > 0);
    killed.kill('SIGKILL');
    await exit;
    sync('many', '/many');
    assert.match(sync('many', '/many'), /^0 changes/);
    sh(`diff -r --exclude .ringfs-sync ${folder('many')} ${cluster.path('many')}`);
  });

  it('shows the changes of a mount with ringfs watch, and goes on from a cursor', async () => {
    const args = ['watch', '/seen', '--data', cluster.data];
    const watching = spawn(process.execPath, [RINGFS_MAIN, ...args, '--json'], { env: environment() });
    const exit = once(watching, 'close');
    const lines: Record<string, unknown>[] = [];
    createInterface(watching.stdout).on('line', (line) => lines.push(JSON.parse(line)));
    await until('the watch has begun', () => lines.length === 1);
    // `touch` makes two changes. The line of a later change has a cursor that is past both.
    sh('mkdir -m 777 seen; setpriv --reuid 1234 touch seen/a; mkdir seen/last', cluster.path(''));
    await until('all changes are shown', () => lines.some(({ path }) => path === '/seen/last'));
    watching.kill('SIGINT');
    assert.deepEqual(await exit, [0, null]);
    const { type, uid, client } = lines.find(({ path }) => path === '/seen/a')!;
    assert.deepEqual([type, uid, String(client).endsWith(cluster.path(''))], ['create', 1234, true]);
    assert.equal(ringfs('mv', '/seen/a', '/seen/b', '--data', cluster.data).status, 0);
    const { stdout, stderr } = ringfs(...args, '--once', '--since', String(lines.at(-1)!['cursor']));
    assert.match(stdout, /^[-\d :]+\.\d{3}[-+\d: ]+rename +\/seen\/a -> \/seen\/b {2}\(uid 0, .*:cli\)\n$/);
    assert.match(stderr, /add: --since [-0-9a-f]+\n$/);
    const refused = ringfs(...args, '--since', 'yesterday');
    assert.deepEqual([refused.status, refused.stdout], [1, '']);
    assert.match(refused.stderr, /this is no cursor\n +read the files anew/);
  });

  it('follows changes of both sides with --watch, and goes on after a guard has tripped', async () => {
    const watching = start('watched', '/watched', '--watch');
    const exit = once(watching, 'exit');
    await until('the directory is in the cluster', () => existsSync(cluster.path('watched')));
    writeFileSync(cluster.path('watched', 'from-mount'), 'text');
    await until('the file of the mount is in the folder', () =>
      existsSync(path.join(folder('watched'), 'from-mount')),
    );
    writeFileSync(path.join(folder('watched'), 'from-folder'), 'text');
    await until('the file of the folder is on the mount', () =>
      existsSync(cluster.path('watched', 'from-folder')),
    );
    let said = '';
    watching.stderr?.on('data', (data) => {
      said += data;
    });
    const at = (name: string): string => path.join(folder('watched'), name);
    sh(`mkdir ${folder('most')} && cd ${folder('most')} && touch 1 2 3 4 5`);
    renameSync(folder('most'), at('most'));
    await until(
      'the directory is in the cluster',
      () =>
        existsSync(cluster.path('watched', 'most')) &&
        readdirSync(cluster.path('watched', 'most')).length === 5,
    );
    renameSync(at('most'), folder('most'));
    await until('the guard is reported', () => said.includes('--delete-many'));
    renameSync(folder('most'), at('most'));
    await until('the sync goes on', () => said.includes('the sync goes on'));
    rmSync(cluster.path('watched', 'from-mount'));
    await until('the trash is named', () => said.includes('kept for 30 days'));
    assert.equal(sh(`cat ${at('.ringfs-sync/trash')}/*/from-mount`), 'text');
    watching.kill('SIGTERM');
    assert.deepEqual(await exit, [0, null]);
  });
});
