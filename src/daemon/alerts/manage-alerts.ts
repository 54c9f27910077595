import { FsError } from '../../base/errno.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import type { AlertsReply, AlertsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { AlertFailure, AlertSettings } from '../../gen/ringfs/v1/alerts.ts';
import { checkLevel } from '../../server/meta/replica/check-level.ts';
import { leaderReply, NotLeaderError, type Replica } from '../../server/meta/replica/replica.ts';
import type { Alerter } from './alerter.ts';
import { CHANNELS, type Channel, shownOf } from './channels.ts';
import { settingsProblem } from './check-settings.ts';

type Result = NonNullable<AlertsReply['result']>;

const stateOf = (settings: AlertSettings | undefined): Result => ({
  $case: 'state',
  value: { shown: settings && shownOf(settings, []) },
});

/** Answers `ringfs alert`. Each metadata server makes its own test. The leader does the rest. */
export function manageAlerts(
  alerter: Alerter,
  replica: Replica | undefined,
  request: AlertsRequest,
): Promise<AlertsReply> {
  return leaderReply(replica, async (): Promise<Result> => {
    if (replica === undefined) throw new NotLeaderError(undefined);
    try {
      if (request.ask?.$case === 'test') return await test(alerter, replica);
      await replica.readBarrier();
      if (request.ask !== undefined) return await change(alerter, replica, request.ask, request.dryRun);
      return { $case: 'state', value: { shown: alerter.shown(await alerter.storeOf(replica).read()) } };
    } catch (error) {
      if (!(error instanceof FsError)) throw error;
      return { $case: 'refused', value: error.reason };
    }
  });
}

async function failuresOf(
  alerter: Alerter,
  settings: AlertSettings,
  channels: readonly Channel[],
): Promise<AlertFailure[]> {
  const reasons = await Promise.all(channels.map((channel) => alerter.test(settings, channel)));
  return channels.flatMap((channel, at) =>
    reasons[at] === undefined ? [] : { channel, reason: reasons[at] },
  );
}

async function test(alerter: Alerter, replica: Replica): Promise<Result> {
  const stored = await alerter.storeOf(replica).read();
  if (stored.settings === undefined) return { $case: 'state', value: { shown: alerter.shown(stored) } };
  const failures = await failuresOf(alerter, stored.settings, CHANNELS);
  for (const channel of CHANNELS) {
    if (!failures.some((failure) => failure.channel === channel)) alerter.works(channel);
  }
  return { $case: 'state', value: { shown: shownOf(stored.settings, failures) } };
}

/** Stores nothing unless each new channel has passed a test. Throws FsError. */
async function change(
  alerter: Alerter,
  replica: Replica,
  ask: Exclude<NonNullable<AlertsRequest['ask']>, { $case: 'test' }>,
  dryRun: boolean,
): Promise<Result> {
  const problem = ask.$case === 'set' ? settingsProblem(ask.value) : undefined;
  if (problem !== undefined) throw new FsError('EINVAL', problem);
  await checkLevel(replica.state, LEVEL.settings, 'alerts need');
  const store = alerter.storeOf(replica);
  const given =
    ask.$case === 'set' ? Object.entries(ask.value).filter(([, value]) => value !== undefined) : [];
  const changed = CHANNELS.filter((channel) =>
    ask.$case === 'set' ? ask.value[channel] !== undefined : [channel, 'all'].includes(ask.value),
  );
  const settingsAfter = (before: AlertSettings | undefined): AlertSettings | undefined => {
    const settings: AlertSettings = {
      ...before,
      ...Object.fromEntries([...changed.map((channel) => [channel, undefined]), ...given]),
    };
    if (CHANNELS.some((channel) => settings[channel] !== undefined)) return settings;
    if (ask.$case === 'remove') return undefined;
    throw new FsError('EINVAL', 'name a mail server, a webhook or a heartbeat first');
  };
  const planned = settingsAfter((await store.read()).settings);
  if (planned !== undefined) store.checkKey();
  if (dryRun) return stateOf(planned);
  const [failure] = planned === undefined ? [] : await failuresOf(alerter, planned, changed);
  if (failure !== undefined) {
    throw new FsError(
      'EIO',
      `nothing was changed, because the test of the ${failure.channel} from ${replica.id} has failed: ${failure.reason}`,
    );
  }
  const { settings } = await store.change(async ({ settings: before, state }) => ({
    settings: settingsAfter(before),
    // A new recipient knows of no problem yet.
    state: {
      toldByMail: changed.includes('mail') ? [] : state.toldByMail,
      toldByWebhook: changed.includes('webhook') ? [] : state.toldByWebhook,
    },
  }));
  for (const channel of changed) alerter.works(channel);
  void alerter.wake();
  return stateOf(settings);
}
