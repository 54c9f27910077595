/** An unmount succeeds only when the data is stored. See src/daemon/mount/stop-mount.ts. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { decideFuseblk } from '../../mount/devfuse/fuseblk.ts';
import { findMount } from '../../mount/mount-point.ts';
import { RINGFS_MAIN, ringfs, shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';

const REPO = path.resolve(import.meta.dirname, '../../..');
const COMMAND = `${process.execPath} ${RINGFS_MAIN}`;

/** Writes each input to an open file, and echoes it. Here, each spawn would flush such a file. */
const WRITER = `const fd = fs.openSync(process.argv[1], 'w');
process.stdin.on('data', (text) => { fs.writeSync(fd, text); console.log(String(text)); });`;

describe('unmounting', () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.start('--nodes', '1', '-o', 'timeout=5');
  });
  after(() => cluster.remove());

  // `auto` never chooses fuseblk in the mount namespace of the script.
  const fuseblk = decideFuseblk().isChosen ? 'on' : 'auto';
  for (const option of ['fuseblk=off', `fuseblk=${fuseblk}`, 'driver=fuse-native']) {
    it(`with umount(8) and ${option} lets the process be killed at once, and no mount waits for it`, () => {
      const root = path.dirname(cluster.mount);
      // The helper is normally in /sbin. Here an overlay in a mount namespace provides it.
      const script = `
mkdir -p second sbin && mount -t tmpfs none sbin && mkdir sbin/upper sbin/work
mount -t overlay none -o lowerdir=/usr/sbin,upperdir=sbin/upper,workdir=sbin/work /usr/sbin
for helper in ringfs fuse.ringfs; do ln -sf ${REPO}/umount.ringfs /usr/sbin/umount.$helper; done
${COMMAND} mount ${cluster.addresses[0]} second -o nosharecache,async,${option},log=${root}/log
pid=$(sed -n '/"msg":"mounted"/s/.*"pid":\\([0-9]*\\).*/\\1/p' log | tail -n 1)
group=$(cut -d' ' -f5 /proc/$pid/stat)
mkdir second/${option}
for i in $(seq 30); do echo $i > second/${option}/$i; done
umount second
kill -9 -$group || true`;
      const { status, stderr } = spawnSync('unshare', ['-m', 'sh', '-eu', '-c', script], {
        cwd: root,
        encoding: 'utf8',
      });
      assert.equal(status, 0, stderr);
      // The delegations of a killed process would outlast the timeout of this mount.
      assert.equal(readdirSync(cluster.path(option)).length, 30);
      assert.equal(readFileSync(cluster.path(option, '30'), 'utf8'), '30\n');
    });
  }

  it('without servers keeps closed files on the local disk, and the next mount stores them', async () => {
    const root = path.dirname(cluster.mount);
    const server = (await cluster.leader()).pid ?? assert.fail('the server has no pid');
    const mount = `${COMMAND} mount ${cluster.addresses[0]} third -o nosharecache,async,timeout=3,log=${root}/log`;
    const script = `
export RINGFS_UNSENT_DIR=${root}/unsent
mkdir third; ${mount}
mkdir third/kept; for i in $(seq 30); do echo $i > third/kept/$i; done
trap 'kill -CONT ${server}' EXIT; kill -STOP ${server}
echo last > third/kept/last
${COMMAND} umount third || echo "status $?"
kill -CONT ${server}; ls unsent
${mount}; ${COMMAND} umount third`;
    // Here no new namespace of another test can copy the mount, and so keep its process alive.
    const { status, stdout, stderr } = spawnSync('unshare', ['-m', 'sh', '-eu', '-c', script], {
      cwd: root,
      encoding: 'utf8',
    });
    assert.equal(status, 0, stderr);
    assert.match(stdout, /^status 1\n\S+\.unsent$/m);
    assert.match(stderr, /is in the cluster yet.*closed files are kept in/s);
    assert.deepEqual(readdirSync(path.join(root, 'unsent')), []);
    assert.equal(readdirSync(cluster.path('kept')).length, 31);
    assert.equal(readFileSync(cluster.path('kept', 'last'), 'utf8'), 'last\n');
  });

  it('fails without servers, and keeps the mount and its data until they are back', async () => {
    const server = (await cluster.leader()).pid ?? assert.fail('the server has no pid');
    const writer = spawn(process.execPath, ['-e', WRITER, cluster.path('f')]);
    const write = (text: string): Promise<unknown> => {
      writer.stdin.write(text);
      return once(writer.stdout, 'data');
    };
    try {
      await write('before,');
      process.kill(server, 'SIGSTOP');
      await write('after');
      await Promise.all([
        assert.rejects(
          shAsync(`${COMMAND} umount ${cluster.mount}`),
          /stays mounted.*do not answer|is in use/,
        ),
        assert.rejects(shAsync(`${COMMAND} down --data ${cluster.data}`), /keeps running.*do not answer/),
      ]);
      assert.notEqual(await findMount(cluster.mount), undefined);
    } finally {
      process.kill(server, 'SIGCONT');
      writer.stdin.end();
    }
    await once(writer, 'exit');
    await until(
      'the data is stored',
      () => ringfs('cat', '/f', '--data', cluster.data).stdout === 'before,after',
    );
    await shAsync(`${COMMAND} down --data ${cluster.data}`);
    assert.equal(await cluster.stop(), 0);
  });
});
