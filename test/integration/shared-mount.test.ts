/**
 * Several mounts of a cluster on one machine are the same file system. See mount/shared-mount.ts.
 */

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { findDeadMount, findMount } from '../../mount/mount-point.ts';
import { servedMounts } from '../../mount/serving-process.ts';
import { killMount } from '../support/processes/mount-processes.ts';
import { removeFolder } from '../support/processes/remove-folder.ts';
import { type Finished, isAlive, ringfs, sh, TestCluster, until } from '../support/processes/test-cluster.ts';

const HELPER = path.resolve(import.meta.dirname, '../../../mount.ringfs');

describe('several mounts of a cluster on one machine', () => {
  let cluster: TestCluster;
  let root = '';
  before(async () => {
    cluster = await TestCluster.startSingle();
    root = mkdtempSync(path.join(tmpdir(), 'ringfs-shared-'));
    for (const name of ['a', 'b', 'c']) mkdirSync(path.join(root, name));
  });
  after(async () => {
    for (const name of ['a', 'b', 'c']) spawnSync('umount', ['-l', at(name)], { stdio: 'ignore' });
    await cluster.remove();
    removeFolder(root);
  });

  const at = (...names: string[]): string => path.join(root, ...names);
  const mount = (name: string, options = 'rw'): Finished =>
    ringfs('mount', cluster.addresses.join(','), at(name), '-o', `log=${root}/log,${options}`);
  const mounted = (name: string, options?: string): void => {
    const { status, stderr } = mount(name, options);
    assert.equal(status, 0, stderr);
  };
  const unmounted = (name: string): void => assert.equal(ringfs('umount', at(name)).status, 0);
  const serverOf = async (dir: string): Promise<number> => {
    const device = (await findMount(dir))?.device;
    return (
      (await servedMounts()).find((served) => served.device === device)?.pid ?? assert.fail(`${dir} has none`)
    );
  };

  it('appear as the same files to cp and mv, which then leave them intact', () => {
    const { status, stdout } = mount('a');
    assert.equal(status, 0);
    assert.match(
      stdout,
      new RegExp(
        `^ready: ${at('a')} is mounted, \\S+ \\(.*\\), the same file system as ${cluster.mount}$`,
        'm',
      ),
    );
    writeFileSync(cluster.path('f'), 'precious');
    assert.equal(statSync(at('a', 'f')).dev, statSync(cluster.path('f')).dev);
    for (const command of ['cp', 'mv']) {
      const { stderr } = spawnSync(command, [cluster.path('f'), at('a', 'f')], { encoding: 'utf8' });
      assert.match(stderr, /same file/);
      assert.equal(readFileSync(at('a', 'f'), 'utf8'), 'precious');
    }
    unmounted('a');
  });

  it('move access times, unless all have noatime', async (t) => {
    const read = (): string => sh(`cd ${at('a')}; touch -d @5 used; cat used; sync -f .`);
    // The kernel may keep the old time for a moment, and a sync waits for reads only briefly.
    const isMoved = (): boolean => sh(`stat --cached=never -c %X ${at('a', 'used')}`).trim() !== '5';
    const remount = (options: string): void =>
      assert.equal(ringfs('mount', 'x:1', cluster.mount, '-o', `remount,${options}`).status, 0);
    mounted('a', 'noatime');
    t.after(() => unmounted('a'));
    read();
    await until('the time has moved', isMoved);
    remount('noatime');
    read();
    assert.equal(isMoved(), false);
    remount('rw');
    read();
    await until('the time has moved again', isMoved);
  });

  it('may differ in options of the mount point, and are refused for other differences', async () => {
    mounted('a', 'ro,suid');
    assert.throws(() => writeFileSync(at('a', 'new'), ''), { code: 'EROFS' });
    writeFileSync(cluster.path('new'), '');
    assert.match(sh(`findmnt -no VFS-OPTIONS ${at('a')}`), /^ro,nodev/);
    assert.equal(ringfs('mount', 'x:1', at('a'), '-o', 'remount,rw').status, 0);
    writeFileSync(at('a', 'new'), 'x');
    const refused = mount('b', 'noallow_other');
    assert.equal(refused.status, 1);
    assert.match(
      refused.stderr,
      /mounted on .* with allow_other; use the same options, or read about nosharecache/,
    );
    assert.match(mount('b', 'time_slices=off').stderr, /with time_slices=on; use the same options/);
    assert.match(mount('b', 'soft').stderr, /with hard; use the same options/);
    mounted('b', 'noallow_other,nosharecache');
    assert.notEqual(statSync(at('b')).dev, statSync(at('a')).dev);
    unmounted('a');
    unmounted('b');
  });

  it('hide the setuid bits of the past as soon as one of them honours such bits', async () => {
    sh(`cd ${cluster.mount} && mkdir old && touch old/program && chmod 4755 old/program`);
    const { status, stderr } = ringfs('snapshot', 'create', cluster.path('old'), 's1');
    assert.equal(status, 0, stderr);
    const mode = (): number => statSync(cluster.path('old', '.snapshots', 's1', 'program')).mode & 0o7777;
    assert.equal(mode(), 0o4755, 'a copy from a nosuid mount keeps the bit');
    mounted('a', 'suid');
    await until('the bit is hidden', () => mode() === 0o755);
    unmounted('a');
  });

  it('find each other when they start at once, and outlive the first', async () => {
    await cluster.stop();
    await cluster.up();
    const addresses = cluster.addresses.join(',');
    // The script runs in its own mount namespace, without the mount of `up`.
    const script = `
umount ${cluster.mount}; pids=""
for d in a b c; do ${process.execPath} ${path.resolve(import.meta.dirname, '../../cli/main.js')} mount ${addresses} ${root}/$d -o log=${root}/$d.log & pids="$pids $!"; done
for pid in $pids; do wait $pid; done
test "$(stat -c %d ${root}/a)" = "$(stat -c %d ${root}/b)"; test "$(stat -c %d ${root}/a)" = "$(stat -c %d ${root}/c)"
echo outlives > ${root}/a/g
for d in a b; do umount ${root}/$d; cat ${root}/c/g; done
umount ${root}/c
`;
    const { status, stdout, stderr } = spawnSync('unshare', ['-m', 'sh', '-eux', '-c', script], {
      encoding: 'utf8',
    });
    assert.equal(status, 0, stderr);
    assert.equal(stdout.match(/^outlives$/gm)?.length, 2);
    assert.equal(stdout.match(/driver devfuse/g)?.length, 1);
    assert.equal(stdout.match(/the same file system as/g)?.length, 2);
  });

  it("stay when the first mount's cluster is stopped, and work again after its restart", async () => {
    mounted('a');
    writeFileSync(at('a', 'h'), 'still here');
    const server = await serverOf(at('a'));
    assert.equal(await cluster.stop(), 0);
    assert.equal(await findMount(cluster.mount), undefined);
    assert.ok(isAlive(server));
    await cluster.up();
    assert.equal(readFileSync(at('a', 'h'), 'utf8'), 'still here');
    assert.equal(statSync(at('a')).dev, statSync(cluster.mount).dev);
    assert.equal(await serverOf(cluster.mount), server);
    unmounted('a');
  });

  it('outlast their worker, also without the first mount point', async () => {
    mounted('a');
    process.kill(await serverOf(at('a')), 'SIGKILL');
    mounted('b');
    assert.equal(statSync(at('b')).dev, statSync(cluster.mount).dev);
    assert.equal(ringfs('mount', '--replace', at('b')).status, 0);
    assert.equal(readFileSync(`${at('a')}/h`, 'utf8'), readFileSync(cluster.path('h'), 'utf8'));
    unmounted('a');
    unmounted('b');
  });

  it('fail when their process dies, and can be mounted again', async () => {
    mounted('a');
    await killMount(at('a'));
    await until('the process is gone', () => findDeadMount(at('a')));
    await until('the mount of `up` is back', () => {
      try {
        // A file in the bare directory would keep the mount away.
        writeFileSync(cluster.path('meanwhile'), '');
        return readFileSync(cluster.path('h'), 'utf8');
      } catch {
        return undefined;
      }
    });
    assert.throws(() => statSync(at('a')), { code: 'ENOTCONN' });
    mounted('a');
    assert.equal(statSync(at('a')).dev, statSync(cluster.mount).dev);
    unmounted('a');
  });

  it('work with mount(8) and fstab(5), with the right exit status', () => {
    const source = `${cluster.addresses.join(',')}:/`;
    // On a normal machine the helper is in /sbin. Here an overlay in a mount namespace provides it.
    const script = `
mkdir sbin && mount -t tmpfs none sbin && mkdir sbin/upper sbin/work
mount -t overlay none -o lowerdir=/usr/sbin,upperdir=sbin/upper,workdir=sbin/work /usr/sbin
for name in ringfs fuse.ringfs; do ln -sf ${HELPER} /usr/sbin/mount.$name; done
umount ${cluster.mount}; pids=""
echo "${source} ${root}/a ringfs defaults,allow_suid,_netdev,nofail,x-systemd.automount,log=${root}/log 0 0" > fstab
echo "${source} ${root}/b ringfs noauto,ro,user,log=${root}/log 0 0" >> fstab
mount -T fstab -a; cat a/h; echo; mount -T fstab -a
findmnt -no VFS-OPTIONS a | grep -qv nosuid
mount -T fstab ${root}/b; touch b/no && exit 1
mount -o remount,ro a; touch a/no && exit 1
findmnt -no VFS-OPTIONS a | grep -qv nosuid
mount -T fstab -o remount,nosuid ${root}/a; findmnt -no VFS-OPTIONS a | grep -q nosuid
umount a; umount b
mount -t ringfs ${source} a -o allow_suid,allow_dev,nodev,log=${root}/log; findmnt -no VFS-OPTIONS a; umount a
mount -T fstab -o allow_dev,nosuid ${root}/a; findmnt -no VFS-OPTIONS a; umount a
mount -t ringfs ${source} a -o colour=red,log=${root}/log || echo "status $?"
mount -t ringfs ${source} missing || echo "status $?"
`;
    const { status, stdout, stderr } = spawnSync('unshare', ['-m', 'sh', '-eux', '-c', script], {
      cwd: root,
      encoding: 'utf8',
    });
    assert.equal(status, 0, stderr);
    assert.equal(stdout, 'still here\nrw,nodev,relatime\nrw,nosuid,relatime\nstatus 1\nstatus 32\n');
    assert.match(stderr, /nosuid overrides allow_suid/);
    assert.match(stderr, /unknown mount option 'colour'[\s\S]*missing does not exist/);
  });
});
