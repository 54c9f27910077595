import { isLoopback } from '../../base/address.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { problemKind } from '../../io/grpc/connection-problem.ts';
import { configDirectory } from '../../io/os/config-directory.ts';
import { ownClusterAt } from '../../io/os/own-clusters.ts';
import { CliError } from '../../text/cli-error.ts';
import { useAdministratorKeys } from './keys.ts';
import { type MachineFiles, mayRead, readMachineFiles, shareServer } from './machine-clusters.ts';

/** A server that is slower counts as silent. */
const ASK_TIMEOUT_MS = 2_000;

/** Whether a key is that of these servers. Undefined: none of them answers. */
export type KeyTrial = (file: string, addresses: readonly string[]) => Promise<boolean | undefined>;

/**
 * The key that this machine has for these servers, if nothing else has named one. Undefined if
 * there is none that this user may read. The process must have no keys yet.
 *
 * A machine may also reach other clusters, with or without keys. So a key is taken at once only if
 * a file names it together with one of the servers. Otherwise the servers must show that it is
 * theirs.
 */
export async function machineKeyFor(
  addresses: readonly string[],
  { clusters, keyFiles }: MachineFiles = readMachineFiles(configDirectory()),
  fits: KeyTrial = tryKey,
): Promise<string | undefined> {
  if (addresses.length === 0 || clusters.length + keyFiles.length === 0) return undefined;
  if (ownClusterAt(addresses) !== undefined) return undefined;
  const matching = clusters.filter(({ servers }) => shareServer(servers, addresses));
  const named = [...new Set(matching.flatMap(({ keyFile }) => keyFile ?? []))];
  // Mounts with different keys are for different people, and none of them is the default.
  const isOwn = (file: string): boolean =>
    keyFiles.includes(file) || matching.some(({ kind, keyFile }) => kind === 'server' && keyFile === file);
  const sure = named.filter((file) => named.length === 1 || isOwn(file)).find(mayRead);
  if (sure !== undefined) return sure;
  // At boot, a mount may start before its servers. Unknown servers on loopback are an experiment.
  const isLikely =
    matching.length > 0 ? matching.every(({ kind }) => kind !== 'server') : !addresses.every(isLoopback);
  const ofServer = clusters.flatMap(({ kind, keyFile }) => (kind === 'server' && keyFile) || []);
  for (const file of new Set([...ofServer, ...keyFiles].filter(mayRead))) {
    if ((await fits(file, addresses)) ?? isLikely) return file;
  }
  return undefined;
}

/** The first answer decides. A handshake gives a server nothing that it could use elsewhere. */
async function tryKey(file: string, addresses: readonly string[]): Promise<boolean | undefined> {
  const ask = (address: string): Promise<boolean> =>
    callAdmin(address, 'status', {}, ASK_TIMEOUT_MS).then(
      () => true,
      (error: Error) => (problemKind(error.message) === 'key' ? false : Promise.reject(error)),
    );
  try {
    useAdministratorKeys(file);
    return await Promise.any(addresses.map(ask));
  } catch (error) {
    return error instanceof CliError ? false : undefined;
  } finally {
    useAdministratorKeys(undefined);
  }
}
