import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import { readClients } from '../../../../../src/core/namespace/client-shelves.ts';
import { ClientTable } from '../../../../../src/core/rules/client-table.ts';
import type { ClientsRequest } from '../../../../../src/gen/ringfs/v1/admin.ts';
import { manageClients } from '../../../../../src/server/meta/admin/manage-clients.ts';
import { decodeDump } from '../../../../../src/server/meta/maintenance/dump-format.ts';
import { forceSingleMember } from '../../../../../src/server/meta/maintenance/force-single.ts';
import { loadDump } from '../../../../../src/server/meta/maintenance/load-dump.ts';
import { ClientRegistry } from '../../../../../src/server/meta/requests/client-registry.ts';
import { fileOf, inOrder } from '../../../../support/meta/dumps.ts';
import { RecordingLogger } from '../../../../support/output/recording-logger.ts';
import { MemoryMetaStorage } from '../../../../support/raft/memory-meta-storage.ts';
import { ReplicaCluster } from '../../../../support/raft/replica-cluster.ts';

const ID = 's1' as ServerId;
const NAMES = ['alice', 'bob'];
const keyId = 'a'.repeat(32);

async function serve(t: TestContext, storage: MemoryMetaStorage) {
  const cluster = new ReplicaCluster({ ids: [ID], storage: async () => storage });
  t.after(() => cluster.stopAll());
  await cluster.startAll();
  const replica = await cluster.elect();
  const { timers, logger } = cluster;
  const clients = new ClientRegistry({ replica, timers, logger, onChange: () => undefined });
  const change = (wanted: ClientsRequest['change']) =>
    cluster.during(
      manageClients(
        { replica, timers, clients, connections: () => [], flush: async () => undefined },
        { change: wanted },
      ),
      'a change',
    );
  const admitted = async (): Promise<string[]> => {
    const table = new ClientTable(await readClients(replica.state));
    return NAMES.filter((name) => table.rightsOf({ role: 'client', name, keyId })?.readOnly === true);
  };
  return { cluster, replica, change, admitted };
}

/** The disk and a dump of a server with two clients that may only read. */
async function lostCluster(t: TestContext) {
  const storage = new MemoryMetaStorage();
  const { cluster, replica, change, admitted } = await serve(t, storage);
  for (const name of NAMES) {
    await change({ $case: 'add', value: { name, keyId, readOnly: true, added: undefined } });
  }
  assert.deepEqual(await admitted(), NAMES);
  const dump = await fileOf(await cluster.during(replica.capture(), 'a dump'));
  await cluster.stopAll();
  return { storage, dump };
}

const RECOVERIES = {
  'a restore': async (t: TestContext, keepClients: boolean) => {
    const storage = new MemoryMetaStorage();
    const parts = decodeDump(inOrder([(await lostCluster(t)).dump]));
    const loaded = await loadDump(parts, storage, {
      id: ID,
      members: [{ id: ID, address: 's1:1' }],
      keepClients,
    });
    assert.deepEqual(loaded.clients, NAMES);
    return storage;
  },
  'a forced recovery': async (t: TestContext, keepClients: boolean) => {
    const { storage } = await lostCluster(t);
    await forceSingleMember(storage, new RecordingLogger(), {
      id: 'e1',
      nextIno: 0,
      suspendClients: !keepClients,
    });
    return storage;
  },
};

for (const [recovery, recover] of Object.entries(RECOVERIES)) {
  describe(`the clients after ${recovery}`, () => {
    it('stay out until each is resumed, with the key and the rights that it had', async (t) => {
      const { change, admitted } = await serve(t, await recover(t, false));
      assert.deepEqual(await admitted(), []);
      await change({ $case: 'resume', value: 'bob' });
      assert.deepEqual(await admitted(), ['bob']);
      await change({ $case: 'revoke', value: 'alice' });
      assert.equal((await change({ $case: 'resume', value: 'alice' })).$case, 'refused');
      assert.deepEqual(await admitted(), ['bob']);
    });

    it('get in at once if the operator keeps them', async (t) => {
      assert.deepEqual(await (await serve(t, await recover(t, true))).admitted(), NAMES);
    });
  });
}
