import { GC_GRACE_MS_DEFAULT } from '../../base/limits.ts';
import { KEEP_SECONDS_DEFAULT } from '../../core/namespace/limits.ts';
import { fetchServerStatus } from '../../io/grpc/admin-client.ts';
import type { Replica } from '../../server/meta/replica.ts';
import { Retention, type StoredRetention } from '../../server/meta/retention.ts';
import { readRetention, writeRetention } from './retention-file.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';

const ASK_TIMEOUT_MS = 3_000;

/**
 * The history that a new cluster keeps. A grace period below the default asks for the space of
 * deleted files soon, so that cluster begins without history.
 */
export function firstRetentionSeconds({ gcGraceMs }: Pick<ServerOptions, 'gcGraceMs'>): number | undefined {
  return gcGraceMs !== undefined && gcGraceMs < GC_GRACE_MS_DEFAULT ? undefined : KEEP_SECONDS_DEFAULT;
}

/** The grace period of a metadata server, composed with the disk and network of this machine. */
export async function retentionOf(
  replica: Replica,
  { timers, logger }: Pick<RoleComponents, 'timers' | 'logger'>,
  { data, gcGraceMs, clusterId }: ServerOptions,
): Promise<Retention> {
  const askChosenMs = async (id: string, address: string): Promise<number | undefined> => {
    const status = await fetchServerStatus(address, ASK_TIMEOUT_MS);
    if (status.id !== id || status.clusterId !== clusterId) throw new Error(`${id} is not at ${address}`);
    return status.choices?.gcGraceMs;
  };
  const save = (stored: StoredRetention): Promise<void> => writeRetention(data, stored);
  return new Retention(
    { replica, timers, logger, askChosenMs, save },
    { chosenMs: gcGraceMs, stored: await readRetention(data, logger) },
  );
}
