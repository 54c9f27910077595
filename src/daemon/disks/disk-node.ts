import { setTimeout as sleep } from 'node:timers/promises';
import { isServerId } from '../../base/address.ts';
import { CliError } from '../../text/cli-error.ts';
import { storedIdentity } from '../server/identity.ts';
import { ONLY_GATEWAY, type ServerValues } from '../server/server-settings.ts';
import { type DiskMarker, dataOnDisk, tryDisk } from './disk-marker.ts';

/** The block node of one disk. It is a child of `ringfs server --disk`, with the same settings. */

/** Has a DiskTask as JSON. */
export const DISK_VARIABLE = 'RINGFS_DISK_TASK';
const WATCH_INTERVAL_MS = 2_000;
const FAILURES_IN_A_ROW_MAX = 2;
/** A disk that does not finish one small write in this time has failed. */
const SILENCE_MS = 60_000;

export interface DiskTask {
  readonly disk: string;
  /** Its place among the disks. */
  readonly at: number;
  readonly clusterId: string | undefined;
}

/** Undefined unless this process is such a child. */
export function diskTask(): DiskTask | undefined {
  const text = process.env[DISK_VARIABLE];
  return text === undefined ? undefined : (JSON.parse(text) as DiskTask);
}

/**
 * Disk number `at` has the port after that of the disk before it, and the first one that after the
 * server's.
 */
export function addressOfDisk(address: string | undefined, at: number): string | undefined {
  return address?.replace(/\d+$/, (port) => String(Number(port) + 1 + at));
}

/** The settings of the node. Throws CliError if the disk cannot be used. */
export function diskValues(
  values: ServerValues,
  { disk, at, clusterId }: DiskTask,
  { name, virtualNodes }: DiskMarker,
): ServerValues {
  const data = dataOnDisk(disk);
  // A disk keeps its node when it moves to another machine.
  const id = storedIdentity(data)?.serverId ?? `${values.id}-${name}`;
  if (!isServerId(id)) {
    throw new CliError(`${id} is too long for the name of a node`, 'choose a shorter --id');
  }
  const own = values.peers?.find((peer) => peer.id === values.id)?.address;
  return {
    ...values,
    ...Object.fromEntries(ONLY_GATEWAY.map((setting) => [setting, undefined])),
    // With a key, --insecure is about the login of the gateway.
    insecure: values.key === undefined ? values.insecure : undefined,
    id,
    data,
    virtualNodes,
    roles: ['block'],
    disk: undefined,
    asNumbers: {},
    clusterId: clusterId ?? values.clusterId,
    domain: values.domain ?? values.id,
    listen: addressOfDisk(values.listen, at),
    advertise: addressOfDisk(values.advertise ?? own, at),
    metricsListen: addressOfDisk(values.metricsListen, at),
  };
}

/**
 * Resolves with the reason when the disk with the marker `name` is gone or keeps failing. The ring
 * then replaces its copies.
 */
export async function untilDiskFails(disk: string, name: string): Promise<string> {
  const swapped = `another disk is at ${disk} now`;
  for (let failures = 0; ; ) {
    await sleep(WATCH_INTERVAL_MS, undefined, { ref: false });
    const answered = new AbortController();
    const problem = await Promise.race([
      tryDisk(disk).then(
        (marker) => (marker.name === name ? undefined : swapped),
        (error: Error) => error.message,
      ),
      sleep(SILENCE_MS, `the disk ${disk} does not answer`, { ref: false, signal: answered.signal }),
    ]);
    answered.abort();
    // The node would make its next files among those of the other disk.
    if (problem === swapped) return problem;
    failures = problem === undefined ? 0 : failures + 1;
    if (problem !== undefined && failures >= FAILURES_IN_A_ROW_MAX) return problem;
  }
}
