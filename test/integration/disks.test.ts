import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { clusterReport } from '../../src/admin/health/cluster-report.ts';
import { connect } from '../../src/library/index.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';
import { environment, isAlive, RINGFS_MAIN, sh, until } from '../support/processes/test-cluster.ts';

describe('a server with several disks', () => {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-disks-'));
  const disks = ['d1', 'd2', 'd3'].map((name) => path.join(root, name));
  let address = '';
  let server: ChildProcess;
  const report = () => clusterReport([{ id: 's1', address }]);
  const nodesInRing = (count: number) =>
    until(`${count} disks are in the ring`, async () => {
      const { servers, lackingCopies } = await report();
      const nodes = servers.filter(({ ring }) => ring?.joined && ring.members === count);
      return nodes.length === count && lackingCopies.complete && lackingCopies.blocks === 0 && nodes;
    });

  before(async () => {
    address = `127.0.0.1:${await freePorts(4)}`;
    for (const disk of disks) {
      mkdirSync(disk);
      sh(`truncate -s 600M ${disk}.img && mkfs.ext4 -q ${disk}.img && mount -o loop ${disk}.img ${disk}`);
    }
  });
  after(async () => {
    if (server?.kill('SIGKILL')) await once(server, 'exit');
    for (const disk of disks) sh(`umount -l ${disk} || true`);
    rmSync(root, { recursive: true, force: true });
  });

  it('takes only empty directories, and none on the root file system', async () => {
    await fails(/\/etc is on the root file system/, 'disk', 'add', '/etc');
    await fails(/is not empty/, 'disk', 'add', '--force', root);
    await fails(/was not marked: ENOENT/, 'disk', 'add', path.join(root, 'none'));
    const marked = await succeeds('disk', 'add', '--virtual-nodes', '4', ...disks);
    assert.equal(await succeeds('disk', 'add', ...disks), marked);
  });

  it('fails no operation when a disk dies, and copies its blocks again', async (t) => {
    const args =
      `server --id s1 --listen ${address} --peers s1=${address} --data ${root}/s1 --replicas 2`.split(' ');
    const ofDisks = ['--disk', disks[0]!, '--disk', disks.slice(1).join()];
    server = spawn(process.execPath, [RINGFS_MAIN, ...args, ...ofDisks], {
      stdio: 'ignore',
      env: environment(),
    });
    assert.deepEqual(
      (await nodesInRing(3)).map(({ ring }) => ring?.domain),
      ['s1', 's1', 's1'],
    );
    const fs = await connect({ servers: [address] });
    t.after(() => fs.close());
    const files = Array.from({ length: 24 }, () => randomBytes(200_000));
    for (const [at, bytes] of files.entries()) {
      // The file system then fails every call, as on a dead disk (EXT4_IOC_SHUTDOWN, without a
      // flush).
      if (at === 12) {
        sh(
          `python3 -c "import fcntl, os; fcntl.ioctl(os.open('${disks[1]}', 0), 0x8004587d, bytes([2, 0, 0, 0]))"`,
        );
      }
      await fs.write(`/${at}`, bytes);
    }
    await until('each block is on both other disks', async () =>
      (await nodesInRing(2)).every(({ ring }) => ring?.blocks === 24),
    );
    const reader = await connect({ servers: [address] });
    t.after(() => reader.close());
    for (const [at, bytes] of files.entries()) assert.ok(bytes.equals(await reader.readFile(`/${at}`)));
    assert.match((await report()).servers.find(({ id }) => id === 's1')!.detail, /d2/);
  });

  it('writes nothing where a disk is not mounted, and uses it again once it is', async () => {
    const disk = disks[1]!;
    sh(`umount ${disk}`);
    await until('the status tells', async () =>
      (await report()).servers.some(({ detail }) =>
        /d2 has no ringfs-disk.json: mount the disk/.test(detail),
      ),
    );
    assert.deepEqual(readdirSync(disk), []);
    sh(`mount -o loop ${disk}.img ${disk}`);
    await nodesInRing(3);
  });

  it('leaves no process behind when it is killed', async () => {
    const pids = (await report()).servers.map(({ pid }) => pid!);
    assert.equal(pids.length, 4);
    server.kill('SIGKILL');
    await until('the nodes have ended', () => !pids.some(isAlive));
  });
});
