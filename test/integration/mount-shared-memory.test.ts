import assert from 'node:assert/strict';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { memoryFolder } from '../../mount/keeper/kept-mount.ts';
import { MIB } from '../../src/base/limits.ts';
import { IntentLog } from '../../src/client/state/intent-log.ts';
import { RecordStore } from '../../src/client/state/record-store.ts';
import { MappedFolder } from '../../src/io/os/mapped-folder.ts';
import { VirtualTimers } from '../support/clock/virtual-timers.ts';
import { HeapMemory } from '../support/mount/heap-memory.ts';
import { install, keptMounts } from '../support/processes/kept-mounts.ts';
import { killWorker } from '../support/processes/kill-worker.ts';
import { keptAt } from '../support/processes/mount-processes.ts';
import { RINGFS_SCRIPT, sh, shAsync, TestCluster } from '../support/processes/test-cluster.ts';

/** The bytes of the mount's records that lie in write buffers. A copy may catch a transaction. */
function bufferedBytes(at: string): Promise<number> {
  const read = async () => {
    const [folder, memory] = [memoryFolder((await keptAt(at)).folder), new HeapMemory()];
    for (const name of new MappedFolder(folder).names()) {
      memory.regions.set(name, new Uint8Array(fs.readFileSync(path.join(folder, `${name}.mem`))));
    }
    const records = RecordStore.open({ memory, timers: new VirtualTimers() }).records();
    return records.reduce((sum, { buffered }) => sum + (buffered?.length ?? 0), 0);
  };
  return read().catch(read).catch(read);
}

describe('the shared memory of a mount', () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.startSingle();
  });
  after(() => cluster.remove());

  const { mount } = keptMounts(() => cluster);

  it('has write buffers, also after a crash and an upgrade', async (t) => {
    const { ringfs } = install();
    const [at] = await mount(t, 'rw', ringfs);
    const files: fs.promises.FileHandle[] = [];
    // A file without a name is not flushed while it is open.
    const writeUnnamed = async (fill: number) => {
      const file = await fs.promises.open(`${at}/${fill}`, 'w+');
      files.push(file);
      await fs.promises.unlink(`${at}/${fill}`);
      await file.write(Buffer.alloc(MIB / 2, fill));
      return file;
    };
    const first = await writeUnnamed(1);
    assert.equal(await bufferedBytes(at), MIB / 2);
    await killWorker(at);
    sh(`dd if=/proc/${process.pid}/fd/${first.fd} iflag=nocache count=0 status=none`);
    assert.ok(
      (await first.read(Buffer.alloc(MIB / 2), 0, MIB / 2, 0)).buffer.equals(Buffer.alloc(MIB / 2, 1)),
    );

    await shAsync(`${ringfs} mount --replace ${at}`);
    const inherited = await bufferedBytes(at);
    await writeUnnamed(2);
    assert.ok((await bufferedBytes(at)) > inherited);
    for (const file of files) await file.close();
  });

  it('lets a stream fill whole blocks on a file system that others have nearly filled', async (t) => {
    const [run, at] = [0, 1].map(() => fs.mkdtempSync(path.join(tmpdir(), 'm')));
    t.after(() => sh(`umount -icfl ${at} || true; umount -l ${run}`));
    sh(`mount -t tmpfs -o size=160m,mode=700 run ${run}`);
    sh(`fallocate -l 120m ${run}/others`);
    const ringfs = `RINGFS_RUN_DIR=${run} ${RINGFS_SCRIPT}`;
    const blocks = async () => (await cluster.status()).servers[0]!.ring!.blocks;
    const before = await blocks();
    await shAsync(`${ringfs} mount ${cluster.addresses.join()} ${at} -o nosharecache,log=${at}.log
        dd if=/dev/urandom of=${at}/stream bs=4M count=3 iflag=fullblock conv=fsync; ${ringfs} umount ${at}`);
    assert.equal((await blocks()) - before, 3);
  });

  it('leaves a quarter of a small file system to others, and its removed regions read as zeros', (t) => {
    const folder = fs.mkdtempSync(path.join(tmpdir(), 'shm'));
    sh(`mount -t tmpfs -o size=64m shm ${folder}`);
    const memory = new MappedFolder(folder);
    t.after(() => sh(`umount -l ${folder}`));
    const log = IntentLog.create({ memory, timers: new VirtualTimers() });
    log.fit(128 * MIB);
    const freeMib = () => (fs.statfsSync(folder).bavail * fs.statfsSync(folder).bsize) / MIB;
    const buffers: Uint8Array[] = [];
    for (let next = log.buffers.take(4 * MIB); next; next = log.buffers.take(4 * MIB)) {
      buffers.push(next.fill(7));
    }
    assert.ok(freeMib() >= 16 && freeMib() < 21, `${freeMib()} MiB are free`);
    assert.equal(log.hasRoom(MIB, true), false);
    for (const name of memory.names()) memory.remove(name);
    assert.equal(freeMib(), 64);
    assert.ok(buffers.length >= 8 && buffers.every((buffer) => buffer.at(-1) === 0));
  });
});

describe('shared memory in a cgroup', () => {
  it('stops growing at a quarter of the present limit, except for what cannot wait', (t) => {
    const folder = fs.mkdtempSync(path.join(tmpdir(), 'ringfs-shared-'));
    const limit = { bytes: 64 * MIB, file: 'memory.max' };
    const memory = new MappedFolder(folder, () => limit);
    t.after(() => {
      memory.close();
      fs.rmSync(folder, { recursive: true });
    });
    const spared = 1 / 1024;
    assert.ok(memory.create('first', MIB, spared));
    limit.bytes = 8 * MIB;
    assert.ok(memory.create('second', MIB, spared));
    assert.equal(memory.create('third', MIB, spared), undefined);
    assert.ok(memory.create('urgent', MIB));
  });
});
