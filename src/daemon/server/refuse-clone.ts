import { hostname } from 'node:os';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { CliError } from '../../text/cli-error.ts';
import type { ServerOptions } from './server-options.ts';

/** An address that drops packets delays the start by this time. */
const ASK_TIMEOUT_MS = 2_000;

/**
 * A clone that advertises the address of its running original would lead its block node, its
 * clients and its operator's commands there. Throws CliError.
 */
export async function refuseClone({
  id,
  listen,
  advertise,
}: Pick<ServerOptions, 'id' | 'listen' | 'advertise'>): Promise<void> {
  if (listen === advertise) return;
  const there = await callAdmin(advertise, 'status', {}, ASK_TIMEOUT_MS).catch(() => undefined);
  // A server that has waited for its peers or for space listens already.
  if (there?.id !== id || (there.host === hostname() && there.pid === process.pid)) return;
  throw new CliError(
    `another server ${id} runs at ${advertise}, which this one would tell others as its address`,
    'if this machine replaces that one, stop that one first; if this is a clone of its disk, run ringfs meta recover --force-new-cluster on it, and name only its own address in --peers',
  );
}
