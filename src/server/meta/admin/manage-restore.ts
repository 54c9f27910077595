import { assert } from '../../../base/assert.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { listRetentions, listSchedules } from '../../../core/namespace/history/read.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { readLinks } from '../../../core/namespace/links.ts';
import { withPresentPaths } from '../../../core/namespace/paths/places.ts';
import { readCluster, readCounters } from '../../../core/namespace/read.ts';
import { isFilling } from '../../../core/namespace/restoration.ts';
import { readSetting, SETTING_NAMES } from '../../../core/namespace/settings.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import { listQuotas } from '../../../core/namespace/usage/read.ts';
import type { RestoreReply, RestoreRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { Command } from '../../../gen/ringfs/v1/namespace.ts';
import type { SavedSettings } from '../../../gen/ringfs/v1/saved_settings.ts';
import { proposeOrFail } from '../replica/propose.ts';
import { clusterTime, type LeaderContext } from '../requests/context.ts';

/** Reads the settings for a backup, loads them into a restored cluster, or changes its stage. */
export async function manageRestore(
  ctx: LeaderContext,
  { ask }: RestoreRequest,
): Promise<NonNullable<RestoreReply['result']>> {
  const { replica } = ctx;
  if (ask === undefined) return { $case: 'refused', value: 'the request is empty' };
  await replica.readBarrier();
  try {
    if (ask.$case === 'advance') await proposeOrFail(replica, { $case: 'advanceRestore', value: ask.value });
    const saved = ask.$case === 'save' ? await settingsOf(replica.state) : undefined;
    return {
      $case: 'state',
      value: { saved, leftOut: ask.$case === 'load' ? await load(ctx, ask.value) : [] },
    };
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    return { $case: 'refused', value: error.reason };
  }
}

/** All but the clients, which do not fit into one reply, and the fingerprint of the key. */
async function settingsOf(state: RowSource): Promise<SavedSettings> {
  const row = await readCluster(state);
  assert(row !== undefined, 'a leader has made its cluster');
  const { clusterId: name, replicas, votersGoal = 0 } = row;
  const firstGuardedIno =
    levelOf(row) < LEVEL.permissions ? (await readCounters(state)).nextIno : row.firstGuardedIno;
  const services = await Promise.all(SETTING_NAMES.map((each) => readSetting(state, each)));
  const retentions = await withPresentPaths(state, await listRetentions(state));
  return {
    cluster: { name, replicas, votersGoal, firstGuardedIno, keyFingerprint: '' },
    clients: [],
    quotas: await listQuotas(state),
    // A backup has no past, and so none of the directories that a restore has replaced.
    retentions: retentions.map((each) => ({ ...each, former: undefined })),
    schedules: await withPresentPaths(state, await listSchedules(state)),
    services: services
      .filter(({ sealed }) => sealed.length > 0)
      .map((each) => ({ ...each, version: 0, state: EMPTY_BYTES })),
    links: [...(await readLinks(state))],
  };
}

type Named = readonly [name: string, command: NonNullable<Command['body']>];

/** Can be repeated. Returns the settings that the state machine has refused, for people. */
async function load(
  { replica, timers, lead, clients }: LeaderContext,
  part: SavedSettings,
): Promise<string[]> {
  if (!isFilling(await readCluster(replica.state))) {
    throw new FsError('EINVAL', 'only a cluster that is being restored takes the settings of a backup');
  }
  const nowSec = clusterTime(timers).sec;
  // The rows of the services have the version 0 only once, so a repetition leaves them alone.
  const commands: Named[] = [
    ...part.clients.map(
      (client): Named => [`the client ${client.name}`, { $case: 'setClient', value: { client } }],
    ),
    ...part.quotas.map(
      (value): Named => [
        `the quota of the directory with the inode ${value.id}`,
        { $case: 'setQuota', value },
      ],
    ),
    ...part.retentions.map(
      (value): Named => [`the retention of ${value.path}`, { $case: 'setRetention', value }],
    ),
    ...part.schedules.map(
      (value): Named => [`the schedule ${value.name} of ${value.path}`, { $case: 'setSchedule', value }],
    ),
    ...part.services.map((value): Named => [`the ${value.name}`, { $case: 'changeSetting', value }]),
    ...part.links
      .filter(({ expiresSec }) => nowSec < expiresSec)
      .map(
        (add): Named => [
          `the link of ${add.maker} to ${new TextDecoder().decode(add.path)}`,
          { $case: 'changeLinks', value: { nowSec, revoke: [], add } },
        ],
      ),
  ];
  const refusals = await Promise.all(
    commands.map(([name, command]) =>
      proposeOrFail(replica, command).then(
        () => [],
        (error: unknown) => {
          if (!(error instanceof FsError)) throw error;
          return `${name}: ${error.reason}`;
        },
      ),
    ),
  );
  await clients.refresh();
  await lead.past.catalog.read();
  await lead.past.history.cut();
  void lead.past.scheduler.wake();
  return refusals.flat();
}
