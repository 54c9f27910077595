import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { listGrants } from '../../../src/core/namespace/read.ts';
import type { Granted } from '../../../src/core/namespace/types.ts';
import type { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import { DelegationTable } from '../../../src/server/meta/leader/coherence/delegation-table.ts';
import { SessionTable } from '../../../src/server/meta/leader/sessions/sessions.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { plantParts } from '../../support/meta/planted-parts.ts';
import { FILES_ONLY } from '../../support/meta/policies.ts';
import { Scene } from '../../support/mount/replay-scene.ts';
import { bytes, mkdir, mkfile, setAttr } from '../../support/namespace/namespace-ops.ts';

const SERVER = 's1:1';
/** Enough for some messages, and too short for a lease to run out. */
const MOMENT_MS = 20;

/** Only the test delegates. Mount `a` has `path` delegated, and `d/f` in its cache. */
async function setUp(t: TestContext, path: string) {
  let delegations!: DelegationTable;
  plantParts(t.mock, {
    DelegationTable: class extends DelegationTable {
      override loaded() {
        delegations = this;
        super.loaded();
      }
    },
  });
  const s = new Scene(FILES_ONLY);
  const { timers, network } = s.cluster;
  const { replica } = s.cluster.member(0);
  const grants: Granted[] = [];
  replica.onApplied((batch) => grants.push(...batch.flatMap(({ outcome }) => outcome.granted ?? [])));
  await s.run(s.b.mkdir('d').then(() => s.b.put('d/f', 'text')));
  await timers.until(() => s.a.meta.stats().leaseHeld, 5_000, 'a lease');
  const { session } = s.a.meta.stats();
  const ino = await s.run(s.b.ino(path));
  const propose = async (body: NonNullable<Command['body']>): Promise<void> => {
    await s.run(proposeCommand(replica, body));
    await timers.advance(MOMENT_MS);
  };
  const grant = (): Promise<void> => propose({ $case: 'delegate', value: { session, inos: [ino] } });
  await grant();
  await s.run(s.a.chmod('d/f', 0o640));
  assert.equal(s.a.meta.stats().changesPending, 1);
  await s.run(s.a.meta.durable());

  const checkUnused = async (): Promise<void> => {
    await timers.advance(MOMENT_MS);
    assert.deepEqual(
      (await listGrants(replica.state)).flatMap(({ delegated }) => delegated),
      [],
    );
    await timers.until(() => s.a.meta.stats().leaseHeld, 5_000, 'a lease');
    await s.run(s.a.chmod('d/f', 0o600));
    assert.equal((await s.run(s.b.stat('d/f'))).mode & 0o777, 0o600);
    assert.equal(s.a.meta.stats().changesAhead, 1);
  };
  /** The delegation ends and begins again while the batch that gives it back is on its way. */
  const cross = async (): Promise<void> => {
    await propose({ $case: 'revokeDelegations', value: { session } });
    await grant();
    network.heal();
    await checkUnused();
  };
  return { timers, network, ino, cross, checkUnused, delegations, firstGrant: grants[0]! };
}

for (const [kind, path] of [
  ['directory', 'd'],
  ['file', 'd/f'],
] as const) {
  describe(`a mount does not use the grant of a ${kind}`, () => {
    it('while its answer to a recall is under way', async (t) => {
      const { timers, network, ino, cross, delegations } = await setUp(t, path);
      network.cutOneWay('a', SERVER);
      void delegations.recall([ino]);
      await timers.advance(MOMENT_MS);
      await cross();
    });

    it('while it gives all back after a reconnect', async (t) => {
      const { timers, network, cross } = await setUp(t, path);
      let isConnected = false;
      network.onDeliver = ({ to, body }) => {
        if (to !== 'a' || body.$case !== 'hello') return true;
        network.cutOneWay('a', SERVER);
        isConnected = true;
        return true;
      };
      network.breakStreams('a');
      await timers.until(() => isConnected, 5_000, 'the next hello');
      await cross();
    });

    it('that overtakes the answer to its hello', async (t) => {
      const { timers, network, checkUnused, firstGrant } = await setUp(t, path);
      const { attach } = SessionTable.prototype;
      const attached = t.mock.method(
        SessionTable.prototype,
        'attach',
        function (this: SessionTable, ...args: Parameters<SessionTable['attach']>) {
          const { delegations, files } = firstGrant;
          args[1].granted({ delegations: [...delegations], files: [...files] });
          return attach.apply(this, args);
        },
      );
      network.breakStreams('a');
      await timers.until(() => attached.mock.callCount() > 0, 5_000, 'the next hello');
      await checkUnused();
    });
  });
}

describe('a grant of a new leader', () => {
  it('lets no mount answer a change while another one has a lease of the old leader', async () => {
    const cluster = new MetaCluster({ endsLate: true });
    const { timers, network, members } = cluster;
    const reader = await cluster.leased('reader');
    const writer = await cluster.leased('writer', { worksAhead: true });
    const ino = (await timers.resolve(reader.commit([mkfile(ROOT_INO, 'f')]))).results[0]!.ino as Ino;
    network.partition(
      ['reader'],
      members.map(({ address }) => address),
    );
    cluster.elect(1);
    await timers.advance(MOMENT_MS);
    await timers.resolve(writer.lookup(ROOT_INO, bytes('d')).then(() => writer.getattr(ino)));
    // This asks for the directory. Its own answer waits for the grace period.
    const made = writer.commit([mkdir(ROOT_INO, 'd')]);
    await timers.advance(MOMENT_MS);
    assert.notEqual(reader.cached.attr(ino), undefined);
    await timers.resolve(writer.commit([setAttr(ino, { mode: 0o600 })]));
    assert.equal(reader.cached.attr(ino), undefined);
    await timers.resolve(made);
  });
});
