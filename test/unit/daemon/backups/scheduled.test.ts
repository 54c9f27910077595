import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { describe, it } from 'node:test';
import { scheduledBackupRisks, withoutPlaces } from '../../../../src/admin/health/backup-report.ts';
import type { Finding } from '../../../../src/admin/health/finding.ts';
import type { ServerReport } from '../../../../src/admin/health/server-report.ts';
import { backupsShown } from '../../../../src/admin/settings/backup-schedules.ts';
import { msOfInstant } from '../../../../src/base/instant.ts';
import { dueMs, newRecord, overdueMs, withOutcome } from '../../../../src/core/backups/rounds.ts';
import { decodeCommand } from '../../../../src/core/namespace/apply.ts';
import { NAMESPACE_VERSIONS } from '../../../../src/core/namespace/level.ts';
import { SCHEDULE_DEFAULTS } from '../../../../src/core/rules/backup-schedules.ts';
import { createCommand } from '../../../../src/daemon/backups/backup-commands.ts';
import { BackupRunner, type CommandOutcome } from '../../../../src/daemon/backups/backup-runner.ts';
import { BackupScheduler } from '../../../../src/daemon/backups/backup-scheduler.ts';
import { BucketAccess } from '../../../../src/gen/ringfs/v1/backup_schedules.ts';
import { ClusterKey, formatClusterKey } from '../../../../src/io/tls/cluster-key.ts';
import type { Replica } from '../../../../src/server/meta/replica/replica.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import type { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';
import { restoredMachine } from '../../../support/namespace/restored-machine.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const IDS = ['s1', 's2', 's3'];
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** Virtual time begins at 22:13 UTC. */
const PLAN = { ...SCHEDULE_DEFAULTS, place: 's3://b/p', minute: 23 * 60, zone: 'UTC' };
const BUCKET = { ...BucketAccess.decode(new Uint8Array()), accessKeyId: 'ID', secretAccessKey: 'SECRET' };
const SCHEDULE = { plan: PLAN, bucket: BUCKET, password: 'PASSWORD' };
const FULL = { hasMade: false, failure: { reason: 'full', advice: 'make room' } };

/** Three servers on one state, in virtual time. Each command takes a minute. */
async function site(begun?: NamespaceMachine) {
  const { machine } = new NamespaceFixture({}, begun, NAMESPACE_VERSIONS.newest);
  const timers = new VirtualTimers();
  timers.skipTurns();
  let wrap = ClusterKey.parse(formatClusterKey(randomBytes(32))).settingsWrap;
  const now = {
    leader: 's1',
    down: [] as string[],
    outcomes: {} as Record<string, CommandOutcome>,
    minutes: 1,
  };
  const events: string[] = [];
  const replicaOf = (id: string) =>
    ({
      state: machine.store,
      isLeader: () => now.leader === id,
      members: () => IDS.map((each) => ({ id: each, address: each })),
      propose: async (bytes: Uint8Array) => ({ outcome: machine.apply(decodeCommand(bytes)) }),
    }) as unknown as Replica;
  const { signal } = new AbortController();
  const runnerOf = (id: string) => {
    const run = async ({ args }: { args: readonly string[] }, stop: AbortSignal) => {
      const command = `${id} ${args[1]}`;
      events.push(command);
      await timers.sleep(now.minutes * MINUTE_MS, stop).catch(() => events.push(`${id} stopped`));
      return stop.aborted ? FULL : (now.outcomes[command] ?? { hasMade: args[1] === 'create' });
    };
    return new BackupRunner({ timers, signal, run }, { id, advertise: id });
  };
  const runners = Object.fromEntries(IDS.map((id) => [id, runnerOf(id)]));
  const schedulers = ['s1', 's2'].map(
    (id) =>
      new BackupScheduler({
        ...{ timers, signal, logger: new RecordingLogger(), replica: () => replicaOf(id), wrap: () => wrap },
        ask: (to, request) =>
          now.down.includes(to) ? Promise.reject(new Error()) : runners[to]!.answer(request),
      }),
  );
  for (const scheduler of schedulers) scheduler.start();
  const store = () => schedulers[0]!.storeOf(replicaOf('s1'));
  await store().change(async ({ state }) => ({ settings: { schedules: [SCHEDULE] }, state }));
  return {
    now,
    store,
    newKey: () => {
      wrap = ClusterKey.parse(formatClusterKey(randomBytes(32))).settingsWrap;
    },
    /** Returns the commands that have begun since the last call. */
    after: async (minutes: number) => {
      await timers.advance(minutes * MINUTE_MS);
      return events.splice(0);
    },
    risks: async (shown = (all: readonly Finding[]) => all) => {
      const report = {
        id: 's1',
        backups: backupsShown(await store().read()),
        nowMs: msOfInstant(timers.wallTime()),
      };
      return shown(scheduledBackupRisks(report as ServerReport)).map(({ what }) => what);
    },
  };
}

describe('scheduled backups', () => {
  it('begin at once, and then at their time of day, also with another leader', async () => {
    const { now, after, risks } = await site();
    assert.deepEqual(await after(0.5), ['s1 create']);
    now.leader = 's2';
    assert.deepEqual(await after(45), ['s1 verify']);
    assert.deepEqual(await after(10), ['s1 create', 's1 verify']);
    assert.deepEqual(await risks(), []);
  });

  it('wait in a restored cluster until it has taken over', async () => {
    const { machine, takeOver } = restoredMachine();
    const { after } = await site(machine);
    assert.deepEqual(await after(5), []);
    takeOver();
    assert.deepEqual(await after(5), ['s1 create', 's1 verify']);
  });

  it('go to another server if theirs is gone, and stay there', async () => {
    const { now, after, risks } = await site();
    now.minutes = 5;
    assert.deepEqual(await after(0.5), ['s1 create']);
    Object.assign(now, { leader: 's2', down: ['s1'], minutes: 1 });
    assert.deepEqual(await after(10), ['s2 create', 's2 verify', 's1 stopped']);
    now.down = [];
    assert.deepEqual([await after(45), await risks()], [['s2 create', 's2 verify'], []]);
  });

  it('are a risk when all servers have failed, until a later round succeeds', async () => {
    const { now, after, risks } = await site();
    Object.assign(now, { down: ['s3'], outcomes: { 's1 create': FULL, 's2 create': FULL } });
    assert.deepEqual(await after(5), ['s1 create', 's2 create']);
    assert.deepEqual(await risks(), [
      'the backup job for s3://b/p has failed on s1, s2: full; on s3: it does not answer',
    ]);
    assert.deepEqual(await risks(withoutPlaces), ['a scheduled backup has failed, or is overdue']);
    now.outcomes = {};
    assert.deepEqual(await after(5), []);
    assert.deepEqual([await after(10), await risks()], [['s1 create', 's1 verify'], []]);
  });

  it('are a risk after a failed prune or verification, which no other server repeats', async () => {
    for (const outcomes of [{ 's1 create': { ...FULL, hasMade: true } }, { 's1 verify': FULL }]) {
      const { now, after, risks } = await site();
      now.outcomes = outcomes as typeof now.outcomes;
      assert.ok((await after(5)).every((command) => command.startsWith('s1')));
      assert.deepEqual(await risks(), [
        'the backup job for s3://b/p has failed on s1: the backup was made, but full',
      ]);
    }
  });

  it('stop with their schedule', async () => {
    const { now, after, store } = await site();
    now.minutes = 100;
    await after(1);
    await store().change(async () => ({ settings: undefined, state: { records: [] } }));
    assert.deepEqual(await after(3), ['s1 stopped']);
  });

  it('say so if the key of the cluster does not open them', async () => {
    const { after, risks, newKey } = await site();
    newKey();
    assert.deepEqual(await after(1), []);
    assert.match((await risks())[0]!, /^no backups are made/);
  });

  it('have their secrets in no argument and no list', async () => {
    const { args, env } = createCommand(SCHEDULE, 'a:1', false);
    const shown = backupsShown(await (await site()).store().read());
    assert.doesNotMatch(JSON.stringify([args, shown]), /SECRET|PASSWORD/);
    assert.deepEqual([env['AWS_SECRET_ACCESS_KEY'], env['RINGFS_BACKUP_PASSWORD']], ['SECRET', 'PASSWORD']);
  });
});

describe('the next round of a backup', () => {
  const nowMs = Date.parse('2027-01-10T00:00Z');
  const made = { ...newRecord('p'), madeMs: nowMs };

  it('waits longer after each failure, but not beyond the time of day', () => {
    const waits = [1, 2, 3, 50].map((failedRounds) =>
      dueMs({ ...made, failedMs: nowMs, failedRounds }, PLAN, nowMs),
    );
    assert.deepEqual(
      waits.map((ms) => (ms - nowMs) / MINUTE_MS),
      [10, 20, 40, 360],
    );
    assert.equal(
      dueMs({ ...made, failedMs: nowMs, failedRounds: 50 }, { ...PLAN, minute: 5 }, nowMs),
      nowMs + 5 * MINUTE_MS,
    );
  });

  it('does not wait for the time of a clock that was ahead', () => {
    assert.equal(dueMs({ ...made, madeMs: nowMs + 400 * DAY_MS }, PLAN, nowMs), nowMs);
  });

  it('is overdue if a run hangs', () => {
    const hanging = { ...made, attempt: { server: 's1', beganMs: nowMs + DAY_MS } };
    assert.deepEqual(
      [1.9, 2.5].map((days) => overdueMs(hanging, nowMs + days * DAY_MS)),
      [undefined, 2.5 * DAY_MS],
    );
    assert.equal(overdueMs(withOutcome(hanging, { hasMade: true }, nowMs), nowMs + 2.5 * DAY_MS), undefined);
  });
});
