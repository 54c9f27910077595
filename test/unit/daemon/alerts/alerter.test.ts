import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { describe, it } from 'node:test';
import { spaceFinding } from '../../../../src/admin/health/cluster-findings.ts';
import type { ClusterReport, ServerReport } from '../../../../src/admin/health/cluster-report.ts';
import { about, type Finding, warning } from '../../../../src/admin/health/finding.ts';
import { upkeepRisks } from '../../../../src/admin/health/upkeep.ts';
import { decodeCommand } from '../../../../src/core/namespace/apply.ts';
import { NAMESPACE_VERSIONS } from '../../../../src/core/namespace/level.ts';
import { Alerter } from '../../../../src/daemon/alerts/alerter.ts';
import { manageAlerts } from '../../../../src/daemon/alerts/manage-alerts.ts';
import { Resealer } from '../../../../src/daemon/settings/resealer.ts';
import type { AlertsRequest } from '../../../../src/gen/ringfs/v1/admin.ts';
import { ClusterKey, formatClusterKey } from '../../../../src/io/tls/cluster-key.ts';
import { NotLeaderError, type Replica } from '../../../../src/server/meta/replica/replica.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import type { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';
import { restoredMachine } from '../../../support/namespace/restored-machine.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const IDS = ['s1', 's2', 's3'];
const MAIL = { server: 'smtp://mail', password: '', from: 'a@b', to: ['a@b'] };
const newKey = () => formatClusterKey(randomBytes(32));

/** Three alerters on one state, in virtual time. */
function site(formatVersion = NAMESPACE_VERSIONS.newest, begun?: NamespaceMachine) {
  const { machine } = new NamespaceFixture({}, begun, formatVersion);
  const timers = new VirtualTimers();
  const now = {
    leader: 's1' as string | null,
    down: [] as string[],
    risks: [] as Finding[],
    broken: [] as string[],
    keys: [newKey()],
    isFull: false,
  };
  const sent: string[] = [];
  const replicaOf = (id: string) =>
    ({
      id,
      state: machine.store,
      isLeader: () => now.leader === id,
      leader: () => (now.leader === null ? undefined : { id: now.leader, address: '' }),
      readBarrier: async () => {},
      propose: async (bytes: Uint8Array) => {
        if (now.isFull) throw new NotLeaderError(undefined);
        return { outcome: machine.apply(decodeCommand(bytes)) };
      },
    }) as unknown as Replica;
  const shown = async (id: string) => alerters[id]!.shown(await alerters[id]!.storeOf(replicaOf(id)).read());
  const report = async () => {
    const servers = IDS.map((id) => {
      const isDown = now.down.includes(id);
      return {
        id,
        address: id,
        health: isDown ? 'down' : 'ok',
        raft: isDown ? null : {},
        ring: null,
      } as ServerReport;
    });
    const upkeep =
      now.leader === null
        ? []
        : upkeepRisks([], { ...servers[0]!, id: now.leader, alerts: await shown(now.leader) });
    return {
      leader: now.leader,
      servers,
      faults: [],
      risks: [...now.risks, ...upkeep],
    } as unknown as ClusterReport;
  };
  const servicesOf = (id: string) => ({
    ...{ timers, logger: new RecordingLogger(), signal: new AbortController().signal },
    replica: () => (now.down.includes(id) ? undefined : replicaOf(id)),
    wrap: () => (now.keys.length === 0 ? undefined : ClusterKey.parse(now.keys.join('\n')).settingsWrap),
  });
  new Resealer(servicesOf('s1')).start();
  const alerterOf = (id: string) =>
    new Alerter(
      {
        ...servicesOf(id),
        report,
        send: async (settings, channel, { subject }) => {
          if (settings[channel] === undefined) return undefined;
          if (now.broken.includes(channel)) return 'refused';
          sent.push(channel === 'heartbeat' ? `${id} beat` : `${id} ${channel} ${subject}`);
          return undefined;
        },
      },
      id,
    );
  const alerters: Record<string, Alerter> = Object.fromEntries(IDS.map((id) => [id, alerterOf(id)]));
  for (const id of IDS) alerters[id]!.start();
  const ask = async (request: AlertsRequest['ask'], dryRun = false) =>
    (await manageAlerts(alerters['s1']!, replicaOf('s1'), { ask: request, dryRun })).result!;
  /** Returns the messages since the last call. */
  const after = async (minutes: number) => {
    await timers.advance(minutes * 60_000);
    return sent.splice(0);
  };
  return { now, ask, after, shown };
}

async function withMail() {
  const made = site();
  await made.ask({ $case: 'set', value: { mail: MAIL } });
  assert.deepEqual(await made.after(3), ['s1 mail RingFS: a test of the alerts, from s1']);
  return made;
}

describe('the alerts of a cluster', () => {
  it('tell of a dead leader once, through another change of the leader, and then of the end', async () => {
    const { now, after } = await withMail();
    Object.assign(now, {
      leader: 's2',
      down: ['s1'],
      risks: [about('copies', warning('7 blocks lack a copy', ''))],
    });
    assert.deepEqual(await after(3), ['s2 mail RingFS: s1 at s1 does not answer']);
    Object.assign(now, { leader: 's3', risks: [about('copies', warning('5 blocks lack a copy', ''))] });
    assert.deepEqual(await after(20), []);
    Object.assign(now, { down: [], risks: [] });
    assert.deepEqual(await after(20), ['s3 mail RingFS: all is well again']);
  });

  it('wait in a restored cluster until it has taken over', async () => {
    const { machine, takeOver } = restoredMachine();
    const { now, ask, after } = site(undefined, machine);
    await ask({ $case: 'set', value: { mail: MAIL } });
    now.down = ['s3'];
    assert.deepEqual(await after(20), ['s1 mail RingFS: a test of the alerts, from s1']);
    takeOver();
    assert.deepEqual(await after(20), ['s1 mail RingFS: s3 at s3 does not answer']);
  });

  it('come from the first server that is left without a leader', async () => {
    const { now, after } = await withMail();
    Object.assign(now, { leader: null, down: ['s1'] });
    assert.deepEqual(await after(20), [
      's2 mail RingFS: there is no leader: files cannot be used; s1 at s1 does not answer',
    ]);
    Object.assign(now, { leader: 's3', down: [] });
    assert.deepEqual(await after(20), ['s2 mail RingFS: there is a leader again']);
  });

  it('are not repeated while the leader can store nothing', async () => {
    const { now, after } = await withMail();
    Object.assign(now, { down: ['s3'], isFull: true });
    assert.equal((await after(10)).length, 1);
    now.isFull = false;
    assert.deepEqual(await after(1), []);
    now.leader = 's2';
    assert.deepEqual(await after(10), []);
  });

  it('tell by webhook that mail fails, and send the mail later', async () => {
    const { now, ask, after } = await withMail();
    await ask({ $case: 'set', value: { webhook: 'http://chat/a' } });
    await after(1);
    Object.assign(now, { down: ['s3'], broken: ['mail'] });
    assert.deepEqual(await after(5), [
      's1 webhook RingFS: s3 at s3 does not answer',
      's1 webhook RingFS: s1 cannot use the mail of the alerts',
    ]);
    now.broken = [];
    assert.deepEqual(await after(2), ['s1 mail RingFS: s3 at s3 does not answer']);
  });

  it('send a heartbeat from the leader alone, about once a minute', async () => {
    const { ask, after } = site();
    await ask({ $case: 'set', value: { heartbeat: 'http://monitor/a' } });
    const beats = await after(10);
    assert.deepEqual([[...new Set(beats)], beats.length >= 9 && beats.length <= 12], [['s1 beat'], true]);
  });

  it('follow a new key, and say so if they could not', async () => {
    const { now, after, shown } = await withMail();
    now.keys = [newKey(), ...now.keys];
    await after(1);
    now.keys.pop();
    assert.deepEqual((await shown('s1'))?.failures, []);
    now.keys = [newKey()];
    assert.equal((await shown('s1'))?.failures[0]?.channel, 'settings');
  });

  it('change nothing in a dry run, or after a failed test', async () => {
    const { now, ask, after, shown } = await withMail();
    const before = await shown('s1');
    const value = { webhook: 'http://chat/a', name: 'lab' };
    assert.equal((await ask({ $case: 'set', value }, true)).$case, 'state');
    assert.equal((await ask({ $case: 'remove', value: 'all' }, true)).$case, 'state');
    now.broken = ['webhook'];
    assert.match(
      String((await ask({ $case: 'set', value })).value),
      /nothing was changed.*webhook from s1.*refused/,
    );
    assert.deepEqual([await shown('s1'), await after(1)], [before, []]);
    await ask({ $case: 'remove', value: 'mail' });
    assert.equal(await shown('s1'), undefined);
  });

  it('need a key, and the cluster level', async () => {
    const [keyless, old] = [site(), site(NAMESPACE_VERSIONS.newest - 1)];
    keyless.now.keys = [];
    assert.match(String((await keyless.ask({ $case: 'set', value: { mail: MAIL } })).value), /with a key/);
    assert.match(String((await old.ask({ $case: 'set', value: { mail: MAIL } })).value), /cluster upgrade/);
    assert.deepEqual([await keyless.after(1), await old.after(1)], [[], []]);
  });
});

describe('the upkeep of a cluster', () => {
  const HOUR_MS = 3_600_000;
  const whatOf = (server: object) =>
    upkeepRisks([server as ServerReport], server as ServerReport).map(({ what }) => what);

  it('is due at 80 % of the room of a node', () => {
    const at = (usedBytes: number) =>
      whatOf({ id: 's1', ring: { mode: 'active', usedBytes, availableBytes: 100 - usedBytes } });
    assert.deepEqual([at(79), at(80)], [[], ['s1 has used 80 % of its room for blocks, and has 20 B free']]);
  });

  it('leaves the warning about a disk that other files have filled', () => {
    const stateAt = (usedBytes: number) => {
      const ring = { mode: 'active', usedBytes, availableBytes: 5, capacityBytes: 100 };
      return spaceFinding({ id: 's1', ring } as ServerReport).map(({ state }) => state);
    };
    assert.deepEqual([stateAt(1), stateAt(95)], [['warning'], []]);
  });

  it('is due without a recent backup of the whole tree, if one is expected', () => {
    const at = (hours: number, path: string, backupWithinSeconds = 26 * 3_600) =>
      whatOf({
        ring: null,
        alerts: { backupWithinSeconds, failures: [] },
        nowMs: hours * HOUR_MS,
        lastBackups: [{ path, timeMs: 0 }],
      });
    assert.deepEqual([at(26, '/'), at(99, '/', 0)], [[], []]);
    assert.match(at(27, '/').join(), /is 27 hours old/);
    assert.match(at(1, '/home').join(), /no complete backup/);
  });
});
