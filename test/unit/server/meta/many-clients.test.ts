import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { CLIENTS_IN_ONE_ROW_MAX, CLIENTS_MAX } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { readClients, SHELVES, shelfOf } from '../../../../src/core/namespace/client-shelves.ts';
import { clientsRefusal } from '../../../../src/core/namespace/clients.ts';
import { TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { ClientTable, NO_CLIENTS } from '../../../../src/core/rules/client-table.ts';
import { Clients } from '../../../../src/gen/ringfs/v1/admin.ts';
import { ClientList, type ClientRights, type Command } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { listClients } from '../../../../src/server/meta/admin/list-clients.ts';
import { CLIENTS_PAGE_BYTES } from '../../../../src/server/meta/limits.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';

const clientOf = (name: string, key = 0): ClientRights => ({
  name,
  keyId: key.toString(16).padStart(32, '0'),
  readOnly: false,
  added: undefined,
});

function site(level: number) {
  const { machine } = new NamespaceFixture({}, undefined, rowsVersionOf(level));
  /** `ok`, or the detail of the refusal. */
  const apply = (body: Command['body']): string => {
    const result = machine.apply({ body }).result.body;
    return result?.$case === 'rejected' ? result.value.detail : 'ok';
  };
  const set = (name: string, key = 0): string =>
    apply({ $case: 'setClient', value: { client: clientOf(name, key) } });
  const raise = (): string => apply({ $case: 'raiseLevel', value: { level: LEVEL.shelves } });
  return { store: machine.store, apply, set, raise };
}

const keysOf = (table: ClientTable): string[] =>
  table.sorted().map(({ name, keyId }) => `${name} ${Number.parseInt(keyId, 16)}`);

describe('many clients', () => {
  it('have a limit that follows the level, and that the refusal names', () => {
    const withCount = (count: number): ClientList => ({
      clients: [],
      version: 1,
      shelves: { versions: [], count },
    });
    assert.equal(clientsRefusal(withCount(CLIENTS_IN_ONE_ROW_MAX - 1), LEVEL.people), undefined);
    assert.match(
      clientsRefusal(withCount(CLIENTS_IN_ONE_ROW_MAX), LEVEL.people)!,
      /at most 1000 .*cluster upgrade/,
    );
    assert.equal(clientsRefusal(withCount(CLIENTS_MAX - 1), LEVEL.shelves), undefined);
    assert.match(clientsRefusal(withCount(CLIENTS_MAX), LEVEL.shelves)!, /at most 50000 clients with keys$/);
  });

  it('keep the shelves of the format, and fill them evenly', () => {
    assert.deepEqual(['alice', 'bob'].map(shelfOf), [98, 118]);
    const counts = new Uint32Array(SHELVES);
    for (let i = 0; i < CLIENTS_MAX; i++) counts[shelfOf(`user${i}`)]!++;
    assert.ok(Math.max(...counts) < (1.5 * CLIENTS_MAX) / SHELVES);
  });

  it('stay in one row below level 7, and later a change writes one shelf', () => {
    const { store, set, raise } = site(LEVEL.people);
    const rows = (): string[] => store.scanSync(tableRange(TABLE.clients)).map((row) => row.join(' '));
    for (let i = 0; i < 20; i++) set(`c${i}`);
    assert.equal(rows().length, 1);
    assert.deepEqual([raise(), set('first')], ['ok', 'ok']);
    const before = rows();
    set('c3', 1);
    assert.ok(before.length > 10);
    assert.equal(rows().filter((row) => !before.includes(row)).length, 2);
  });

  it('reach a replica, and through small replies a block node, across the rise of the level', async () => {
    for (let seed = 1; seed <= 4; seed++) {
      const random = seededRandom(seed);
      const { store, apply, set, raise } = site(LEVEL.people);
      const model = new Map<string, number>();
      let [replica, node] = [NO_CLIENTS, NO_CLIENTS];
      for (let step = 1; step <= 200; step++) {
        const name = `c${random.below(40)}`;
        if (step === 40) raise();
        else if (random.below(3) > 0) set(name, model.set(name, step).get(name));
        else if (model.delete(name)) apply({ $case: 'removeClient', value: { name } });
        if (random.below(8) > 0) continue;
        replica = new ClientTable(await readClients(store, replica.shelves), replica);
        const wanted = [...model].sort(([a], [b]) => (a < b ? -1 : 1)).map((entry) => entry.join(' '));
        assert.deepEqual(keysOf(replica), wanted);
        assert.equal(replica.shelves?.count ?? model.size, model.size);
        do {
          node = new ClientTable(
            ClientList.decode(ClientList.encode(replica.since(node.shelves, 100)).finish()),
            node,
          );
        } while (!node.isWhole && random.below(8) > 0);
        if (node.isWhole) assert.deepEqual(keysOf(node), wanted);
      }
      assert.deepEqual(replica.since(replica.shelves, 100).clients, []);
      assert.deepEqual((await namespaceFindings(store)).findings, []);
    }
  });

  it('are listed in pages, one by one, and as changes for a gateway', async () => {
    const { store } = site(LEVEL.shelves);
    const home = `/${'x'.repeat(1000)}`;
    const clients = Array.from({ length: CLIENTS_IN_ONE_ROW_MAX + 1 }, (_, i) => ({
      ...clientOf(`c${i}`),
      home,
    }));
    const shelves = { versions: Array.from({ length: SHELVES }, () => 1), count: clients.length };
    const table = new ClientTable({ clients, version: 1, shelves });
    const ask = async (part: Parameters<typeof listClients>[3]): Promise<Clients> => {
      const reply = await listClients(store, table, [{ name: 'c7', keyId: '', remote: 'host' }], part);
      assert.ok(Clients.encode(reply).finish().length < 1.1 * CLIENTS_PAGE_BYTES);
      return reply;
    };
    const names: string[] = [];
    for (let after: string | undefined = ''; after !== undefined; ) {
      const page: Clients = await ask({ after });
      names.push(...page.clients.map(({ rights }) => rights!.name));
      after = page.next;
    }
    assert.deepEqual(names, clients.map(({ name }) => name).sort());
    assert.deepEqual(
      (await ask({ only: 'c7' })).clients.map(({ connectedFrom }) => connectedFrom),
      [['host']],
    );
    assert.equal((await ask({ known: { versions: [], count: 0 } })).shelves?.isPartial, true);
    assert.deepEqual((await ask({ known: shelves })).clients, []);
  });
});
