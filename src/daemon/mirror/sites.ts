import { findAddresses } from '../../admin/discovery/find-servers.ts';
import { keyFileFor, keyFileInUse, useAdministratorKeys } from '../../admin/discovery/keys.ts';
import { connectAs, type FileFlags } from '../../admin/file-session.ts';
import { contactAdvice } from '../../admin/no-servers.ts';
import { FsError } from '../../base/errno.ts';
import { RateLimiter } from '../../base/rate-limiter.ts';
import { ownClusterAt } from '../../io/os/own-clusters.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { processKeys, setProcessKeys } from '../../io/tls/process-keys.ts';
import { NoServersError, type TreeClient } from '../../library/tree-client.ts';
import { Mirror, type MirrorComponents } from '../../mirror/mirror.ts';
import { MirrorError, type Site } from '../../mirror/site.ts';
import type { TransportKeys } from '../../ports/transport-keys.ts';
import { CliError } from '../../text/cli-error.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { formatBytes, numbered } from '../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../text/progress-bar.ts';
import { printable } from '../../text/terminal-text.ts';
import { Stopped, untilSignal } from '../../text/until-signal.ts';
import { parseAddresses, parseNamed } from '../../text/values.ts';

export interface PairFlags extends FileFlags {
  readonly to: string;
  readonly toKey?: string;
  /** Seconds. */
  readonly every?: number;
  /** Bytes per second. */
  readonly bandwidth?: number;
}

export interface Contact {
  readonly addresses: readonly string[];
  readonly keys: TransportKeys | undefined;
  readonly timeoutMs: number;
}

/** A failure that may pass. */
export class Interrupted extends CliError {}

const CACHE_BYTES = 32 * 1024 * 1024;
const EVERY_SECONDS_DEFAULT = 10;

export const ownContact = (flags: FileFlags): Contact => ({
  addresses: findAddresses(flags),
  keys: processKeys(),
  timeoutMs: flags.timeout * 1000,
});

/** The source and the standby. The process has no keys of its own afterwards. Throws CliError. */
export function contactsOf(flags: PairFlags): readonly [Contact, Contact] {
  const { to, toKey: key } = flags;
  const source = ownContact(flags);
  const isNamed = /:\d+$/.test(to) && !to.includes('/');
  const choice = isNamed ? { servers: parseNamed('--to', to, parseAddresses) } : { data: parseLocalPath(to) };
  const addresses = findAddresses(choice);
  const local = isNamed ? ownClusterAt(addresses) : undefined;
  const ofServers = key ?? (local === undefined ? keyFileInUse() : local.keyFile);
  const keys = useAdministratorKeys(isNamed ? ofServers : keyFileFor({ ...choice, key }, false));
  keys?.watch(new SystemTimers());
  setProcessKeys(undefined);
  return [source, { ...source, addresses, keys }];
}

/** Connects for the duration of `work`. Throws CliError. */
export async function withSite<T>(
  contact: Contact,
  signal: AbortSignal | undefined,
  work: (site: Site) => Promise<T>,
): Promise<T> {
  const name = contact.addresses.join(',');
  let client: TreeClient | undefined;
  try {
    client = await connectAs('mirror', { ...contact, cacheBytesMax: CACHE_BYTES, logLevel: 'fatal' }, signal);
    return await work({ name, meta: client.meta, blocks: client.blocks });
  } catch (error) {
    throw signal?.aborted === true ? signal.reason : explained(error, name);
  } finally {
    await client?.close();
  }
}

function explained(error: unknown, name: string): unknown {
  if (error instanceof MirrorError) {
    return new CliError(printable(error.message), error.hint && printable(error.hint));
  }
  if (error instanceof NoServersError) {
    if (!error.refused) return new Interrupted(printable(error.message));
    return new CliError(printable(`${name}: ${error.message}`), contactAdvice(error));
  }
  if (!(error instanceof FsError)) return error;
  const isLasting = ['EOPNOTSUPP', 'EACCES', 'EPERM'].includes(error.code);
  return new (isLasting ? CliError : Interrupted)(printable(error.reason));
}

export const untilStopped = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
  untilSignal(new Stopped(), work);

export type Parts = Omit<MirrorComponents, 'source' | 'target'> & { readonly bar: ProgressBar };

export function partsOf({ every, bandwidth }: Partial<PairFlags>, signal: AbortSignal): Parts {
  const bar = new ProgressBar({ delayMs: PROGRESS_DELAY_MS });
  return {
    bar,
    signal,
    random: systemRandom,
    bandwidth: new RateLimiter(new SystemTimers(), bandwidth),
    everySeconds: every ?? EVERY_SECONDS_DEFAULT,
    onProgress: ({ inodes, bytes }) =>
      bar.show(0, 0, `${numbered(inodes, 'file')}; sent ${formatBytes(bytes)}`),
  };
}

/** Throws CliError. */
export function withMirror<T>(
  [from, to]: readonly [Contact, Contact],
  parts: Parts,
  work: (mirror: Mirror, source: Site, target: Site) => Promise<T>,
): Promise<T> {
  return withSite(from, parts.signal, (source) =>
    withSite(to, parts.signal, (target) => work(new Mirror({ ...parts, source, target }), source, target)),
  ).finally(() => parts.bar.end());
}

/** `withMirror` for the clusters of the flags. A signal stops `work`. Throws CliError. */
export const withPair = (
  flags: PairFlags,
  work: (pair: { mirror: Mirror; source: Site; target: Site; signal: AbortSignal }) => Promise<void>,
): Promise<void> =>
  untilStopped((signal) =>
    withMirror(contactsOf(flags), partsOf(flags, signal), (mirror, source, target) =>
      work({ mirror, source, target, signal }),
    ),
  );
