import type { RestoreRequest } from '../../gen/ringfs/v1/admin.ts';
import { RestoreStage } from '../../gen/ringfs/v1/restoration.ts';
import { QuotaKind } from '../../gen/ringfs/v1/usage.ts';
import { FORMER_EPOCHS_MAX } from '../namespace/identity.ts';
import { addressOrNone, historyId, nothing } from './fields.ts';
import { enumOf, free, judgedLater, listOf, message, oneOf, optional, type Rule, required } from './rule.ts';
import { setting } from './settings.ts';

/** The settings in one request. Each one becomes a command. */
export const SETTINGS_PER_LOAD_MAX = 100;
/** More than a cluster has metadata servers. */
const ADDRESSES_MAX = 256;

const some = <T>(rule: Rule<T>): Rule<readonly T[]> => listOf(rule, SETTINGS_PER_LOAD_MAX);

export const restoreRequest: Rule<RestoreRequest> = message({
  ask: optional(
    oneOf({
      save: nothing,
      load: message({
        // The leader ignores it.
        cluster: free,
        clients: some(judgedLater),
        quotas: some(message({ kind: enumOf(QuotaKind), id: free, bytes: free, files: free })),
        retentions: some(judgedLater),
        schedules: some(judgedLater),
        services: some(setting),
        links: some(judgedLater),
      }),
      advance: message({
        next: required(
          message({
            stage: enumOf(RestoreStage),
            formerEpochs: listOf(historyId, FORMER_EPOCHS_MAX),
            formerAddresses: listOf(addressOrNone, ADDRESSES_MAX),
          }),
        ),
        firstGuardedIno: free,
      }),
    }),
  ),
});
