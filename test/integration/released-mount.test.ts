import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { Inbox } from '../../mount/devfuse/takeover/inbox.ts';
import { bootId, keptMounts, memoryFolder, writeKept } from '../../mount/keeper/kept-mount.ts';
import { F_WRLCK } from '../../src/base/posix.ts';
import { TABLES } from '../../src/client/state/table.ts';
import { readNote } from '../../src/daemon/mount/cluster-note.ts';
import { ownPidSpace } from '../../src/io/os/process-state.ts';
import { connect } from '../../src/library/index.ts';
import { Volumes } from '../../src/volumes/volumes.ts';
import { VirtualTimers } from '../support/clock/virtual-timers.ts';
import { HeapMemory } from '../support/mount/heap-memory.ts';
import { WorkerMemory } from '../support/mount/worker-memory.ts';
import { evictAll } from '../support/processes/evict.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { ServerHandle } from '../support/processes/server-group.ts';
import { ringfs } from '../support/processes/test-cluster.ts';
import { type Release, ReleaseData } from '../support/releases/fixtures.ts';

/** test/fixtures/releases/make-mount.sh says what the archive has. */
function killedMount(release: Release): void {
  let old: ReleaseData;
  let server: ServerHandle;
  let address: string;

  before(async () => {
    old = new ReleaseData(release, 'mount');
    address = `127.0.0.1:${await freePorts(1)}`;
    const { clusterId } = readNote(old.path('kept'))!;
    const place = ['--listen', address, '--peers', `s1=${address}`, '--data', old.data];
    server = new ServerHandle(['--id', 's1', '--cluster-id', clusterId, '--replicas', '1', ...place], {});
    await server.ready();
  });
  after(async () => {
    server.child.kill('SIGKILL');
    await server.ended;
    old.remove();
  });

  it('leave a successor the open file, its lock and append, and the request in flight', () => {
    const shared = new HeapMemory();
    const folder = memoryFolder(old.path('kept'));
    for (const file of readdirSync(folder)) {
      shared.regions.set(path.parse(file).name, new Uint8Array(readFileSync(path.join(folder, file))));
    }
    const memory = new WorkerMemory(new VirtualTimers(), shared);
    const writes = memory.intents[TABLES].of('WRITE');
    const append = writes.inherited().at(-1)!;
    assert.equal(Buffer.from(writes.payloadOf(append.record)).toString(), ' unflushed');
    const handles = memory.intents[TABLES].of('HANDLE').inherited();
    const { handle } = handles.find(({ value }) => value.ino === append.value.ino)!.value;
    const [owner] = memory.intents[TABLES].of('LOCK_OWNER').inherited();
    assert.deepEqual(
      [owner!.value.handles, owner!.value.held.map(({ type }) => type)],
      [[handle], [F_WRLCK]],
    );
    const requests = new Inbox(memory, 0).inherit((unique) => unique > 0);
    assert.match(requests.at(-1)!.bytes.toString('latin1'), /awaited\0$/);
  });

  it('bring the closed files to the next mount', async (t) => {
    await evictAll(address);
    const root = path.join(process.env['RINGFS_RUN_DIR']!, 'ringfs/kept');
    mkdirSync(root, { recursive: true, mode: 0o700 });
    renameSync(old.path('kept'), path.join(root, 'released'));
    // Only a folder of this boot counts.
    const [kept] = keptMounts();
    const worker = { ...kept!.state.worker, pidSpace: ownPidSpace() };
    writeKept({ ...kept!, state: { ...kept!.state, worker, bootId: bootId() } });

    mkdirSync(old.path('mnt'));
    const { status, stderr } = ringfs('mount', address, old.path('mnt'), '-o', `log=${old.path('log')}`);
    assert.equal(status, 0, stderr);
    t.after(() => ringfs('umount', old.path('mnt')));
    const files = readdirSync(old.path('mnt/work')).map((name) => [
      name,
      readFileSync(old.path('mnt/work', name), 'utf8'),
    ]);
    const expected = { log: 'synced', saved: 'in a block, '.repeat(5000), small: 'inline' };
    assert.deepEqual(Object.fromEntries(files), expected);
  });

  it('have their volumes, deleted volumes and snapshots, under the same handles', async (t) => {
    const tree = await connect({ servers: address });
    t.after(() => tree.close());
    const volumes = new Volumes(tree, '/volumes');
    const lists = [
      await volumes.list(assert.fail),
      await volumes.trash.list(),
      await volumes.snapshots.list(),
    ];
    const recorded = JSON.parse(readFileSync(old.path('volumes.json'), 'utf8'));
    assert.deepEqual(JSON.parse(JSON.stringify(lists)), recorded);
    for (const { handle } of recorded[0]) {
      assert.equal(await tree.readText(`${(await volumes.get(handle)).path}/file`), 'in a volume');
    }
    await volumes.trash.undelete(await volumes.trash.find('deleted'));
    assert.equal((await volumes.named('deleted'))?.requestedBytes, 2_000_000);
  });
}

describe('a killed mount of 1140d1bb, and its server', () => killedMount('1140d1bb'));
describe('a killed mount of 9e3f7e73, and its server', () => killedMount('9e3f7e73'));
