import { mkdtemp, open, rm, statfs } from 'node:fs/promises';
import path from 'node:path';
import semver from 'semver';
import { NAMELESS_ADVICE } from '../../../../mount/devfuse/user-mount.ts';
import { MountError } from '../../../../mount/mount-point.ts';
import { isPortFree } from '../../../admin/discovery/processes.ts';
import type { LocalServer } from '../../../admin/discovery/run-state.ts';
import { reasonOf } from '../../../admin/file-session.ts';
import { type Finding, failure, ok, warning } from '../../../admin/health/finding.ts';
import { MIB } from '../../../base/limits.ts';
import { chooseDriver } from '../../../daemon/mount/mount-driver.ts';
import { splitAddress } from '../../../io/http/split-address.ts';
import { ownUserName } from '../../../io/os/own-account.ts';
import { formatBytes } from '../../../text/output.ts';

/** A new cluster needs space for logs and metadata, besides the files. */
const FREE_BYTES_MIN = 1024 * MIB;
const SYNCS = 11;
const SYNC_BYTES = 4096;
/** Each change waits for a sync of the log. A disk that needs longer makes every program slow. */
const SYNC_MS_MAX = 20;
/** Clocks further apart than this make modification times misleading. */
const CLOCK_MS_MAX = 1_000;

/** `engines`: the range of versions in package.json. */
export function nodeFinding(version: string, engines: string): Finding {
  if (semver.satisfies(version, engines)) return ok(`Node.js ${version}`);
  return failure(`Node.js ${version} is not supported`, `install a version of this range: ${engines}`);
}

export async function fuseFinding(): Promise<Finding> {
  try {
    await chooseDriver('auto');
    if (process.getuid?.() !== 0 && ownUserName() === undefined) {
      return warning('cannot mount: fusermount3 refuses a uid without a name', NAMELESS_ADVICE);
    }
    return ok('this machine can mount');
  } catch (error) {
    if (!(error instanceof MountError)) throw error;
    const [what, advice = 'see docs/start/mounting.md'] = error.message.split('; ');
    return warning(`cannot mount: ${what}`, advice);
  }
}

/** Space and speed of the disk with this directory. */
export async function diskFindings(directory: string, nowMs: () => number): Promise<readonly Finding[]> {
  const { bavail, bsize } = await statfs(directory);
  const free = bavail * bsize;
  const space = `${formatBytes(free)} free in ${directory}`;
  const spaceFinding =
    free < FREE_BYTES_MIN ? warning(space, 'free some, or use another --data directory') : ok(space);
  try {
    const ms = await medianSyncMs(directory, nowMs);
    const speed = `fsync takes ${ms.toFixed(1)} ms in ${directory}`;
    const slow = 'every change waits for it; use a faster disk for the data directories of servers';
    return [spaceFinding, ms > SYNC_MS_MAX ? warning(speed, slow) : ok(speed)];
  } catch (error) {
    return [
      spaceFinding,
      warning(`cannot write to ${directory}: ${reasonOf(error)}`, 'check its permissions'),
    ];
  }
}

async function medianSyncMs(directory: string, nowMs: () => number): Promise<number> {
  const folder = await mkdtemp(path.join(directory, '.ringfs-doctor-'));
  try {
    await using file = await open(path.join(folder, 'sync'), 'w');
    const times: number[] = [];
    for (let i = 0; i < SYNCS; i++) {
      const startMs = nowMs();
      await file.write(new Uint8Array(SYNC_BYTES));
      await file.datasync();
      times.push(nowMs() - startMs);
    }
    return times.sort((a, b) => a - b)[Math.floor(SYNCS / 2)]!;
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** `aheadMs`: how far the cluster's clock is ahead of the one of this machine. */
export function clockFinding(aheadMs: number): Finding {
  const difference = `${Math.abs(Math.round(aheadMs))} ms`;
  if (Math.abs(aheadMs) <= CLOCK_MS_MAX) return ok(`the clock differs by ${difference} from the cluster's`);
  return warning(
    `the clock is ${difference} ${aheadMs > 0 ? 'behind' : 'ahead of'} the cluster's`,
    'set it, best with NTP: modification times would be misleading',
  );
}

/** For a local cluster that does not run: whether it could start. */
export async function portFindings(servers: readonly LocalServer[]): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const { id, address } of servers) {
    const { host, port } = splitAddress(address);
    if (await isPortFree(host, port)) continue;
    findings.push(
      failure(`another program uses ${address}, the port of ${id}`, 'stop it, or start with --base-port'),
    );
  }
  return findings.length > 0 ? findings : [ok('the ports of the servers are free')];
}
