import { callAdmin } from '../../io/grpc/admin-client.ts';
import { GarbageGrace, type StoredGrace } from '../../server/meta/grace/garbage-grace.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import { readGrace, writeGrace } from './garbage-grace-file.ts';
import type { RoleComponents } from './role-components.ts';
import type { ServerOptions } from './server-options.ts';

const ASK_TIMEOUT_MS = 3_000;

/** The grace period of a metadata server, composed with the disk and network of this machine. */
export async function garbageGraceOf(
  replica: Replica,
  { timers, logger }: Pick<RoleComponents, 'timers' | 'logger'>,
  { data, gcGraceMs, clusterId }: ServerOptions,
): Promise<GarbageGrace> {
  const askChosenMs = async (id: string, address: string): Promise<number | undefined> => {
    const status = await callAdmin(address, 'status', {}, ASK_TIMEOUT_MS);
    if (status.id !== id || status.clusterId !== clusterId) throw new Error(`${id} is not at ${address}`);
    return status.choices?.gcGraceMs;
  };
  const save = (stored: StoredGrace): Promise<void> => writeGrace(data, stored);
  return new GarbageGrace(
    { replica, timers, logger, askChosenMs, save },
    { chosenMs: gcGraceMs, stored: await readGrace(data, logger) },
  );
}
