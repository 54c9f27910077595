import { hostname } from 'node:os';
import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { hasOriginalAt, type SearchComponents } from '../../server/meta/raft/member-search.ts';
import { CliError } from '../../text/cli-error.ts';
import type { ServerOptions } from './server-options.ts';

/** An address that drops packets delays the start by this time. */
const ASK_TIMEOUT_MS = 2_000;
const HINT =
  'if this machine replaces that one, stop that one first; if this is a clone of its disk, run ringfs meta recover --force-new-cluster on it, and name only its own address in --peers';

export const askStatus = (address: string): Promise<ServerStatus> =>
  callAdmin(address, 'status', {}, ASK_TIMEOUT_MS);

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
  const there = await askStatus(advertise).catch(() => undefined);
  // A server that has waited for its peers or for space listens already.
  if (there?.id !== id || (there.host === hostname() && there.pid === process.pid)) return;
  throw new CliError(
    `another server ${id} runs at ${advertise}, which this one would tell others as its address`,
    HINT,
  );
}

/** The other members would take a clone at a new address for a moved server. Throws CliError. */
export async function refuseMovedClone(
  former: string,
  components: SearchComponents,
  options: ServerOptions,
): Promise<void> {
  if (!(await hasOriginalAt(former, components, options))) return;
  throw new CliError(
    `another server ${options.id} of this cluster still runs at ${former}, the former address of this one`,
    HINT,
  );
}
