import type { SettingRows } from '../../admin/settings/setting-store.ts';
import { FsError } from '../../base/errno.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import { readSetting } from '../../core/namespace/settings.ts';
import type { SettingsReply, SettingsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { SettingsWrap } from '../../io/tls/cluster-key.ts';
import type { ChoreComponents } from '../../ports/chore.ts';
import { checkLevel } from '../../server/meta/replica/check-level.ts';
import { proposeOrFail } from '../../server/meta/replica/propose.ts';
import { leaderReply, NotLeaderError, type Replica } from '../../server/meta/replica/replica.ts';

/** What a server gives to the services of the cluster that it runs. */
export interface ServiceComponents extends ChoreComponents {
  /** Undefined while this server has no sound replica. */
  readonly replica: () => Replica | undefined;
  readonly wrap: () => SettingsWrap | undefined;
}

/** A follower's rows may be old, and only the leader can replace one. */
export function rowsOfReplica(replica: Replica): SettingRows {
  return {
    read: (name) => readSetting(replica.state, name),
    replace: async (value) => (await proposeOrFail(replica, { $case: 'changeSetting', value })) === 1,
  };
}

/** Answers the calls of `rowsAtLeader`. */
export function manageSettings(
  replica: Replica | undefined,
  { ask }: SettingsRequest,
): Promise<SettingsReply> {
  return leaderReply(replica, async (): Promise<NonNullable<SettingsReply['result']>> => {
    if (replica === undefined) throw new NotLeaderError(undefined);
    if (ask === undefined) return { $case: 'refused', value: 'the request is empty' };
    await replica.readBarrier();
    if (ask.$case === 'read') {
      return {
        $case: 'state',
        value: { row: await readSetting(replica.state, ask.value), isReplaced: false },
      };
    }
    try {
      await checkLevel(replica.state, LEVEL.settings, `the settings of the ${ask.value.name} need`);
      return { $case: 'state', value: { isReplaced: await rowsOfReplica(replica).replace(ask.value) } };
    } catch (error) {
      if (!(error instanceof FsError)) throw error;
      return { $case: 'refused', value: error.reason };
    }
  });
}
