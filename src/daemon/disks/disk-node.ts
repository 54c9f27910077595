import { isServerId } from '../../base/address.ts';
import type { OwnDisk } from '../../ports/own-disk.ts';
import { CliError } from '../../text/cli-error.ts';
import { reportToParent } from '../local-cluster/ringfs-child.ts';
import { lacksIdentity, storedIdentity } from '../server/identity.ts';
import { ONLY_GATEWAY, type ServerValues } from '../server/server-settings.ts';
import { type DiskMarker, dataOnDisk } from './disk-marker.ts';

/** The block node of one disk. It is a child of `ringfs server --disk`, with the same settings. */

/** Has a DiskTask as JSON. */
export const DISK_VARIABLE = 'RINGFS_DISK_TASK';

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
  const id = (lacksIdentity(data) ? undefined : storedIdentity(data)?.serverId) ?? `${values.id}-${name}`;
  if (!isServerId(id)) {
    throw new CliError(`${id} is too long for the name of a node`, 'choose a shorter --id');
  }
  const own = values.peers?.find((peer) => peer.id === values.id)?.address;
  return {
    ...values,
    ...Object.fromEntries(ONLY_GATEWAY.map((setting) => [setting, undefined])),
    // With a key, --insecure is about the gateway.
    insecure: values.key === undefined ? values.insecure : undefined,
    id,
    data,
    virtualNodes,
    roles: ['block'],
    disk: undefined,
    clusterId: clusterId ?? values.clusterId,
    domain: values.domain ?? values.id,
    listen: addressOfDisk(values.listen, at),
    advertise: addressOfDisk(values.advertise ?? own, at),
    metricsListen: addressOfDisk(values.metricsListen, at),
  };
}

/**
 * Tells the server of this node about its disk. `end` is called if the disk cannot be read, or
 * another one is in its place. The node then serves nothing, and its open files would only keep an
 * operator from unmounting the disk.
 */
export function followDisk(disk: OwnDisk, end: (reason: string) => void): void {
  disk.onChange(() => {
    const { problem = '', failure } = disk;
    if (failure !== undefined && failure.kind !== 'writes') end(problem);
    else reportToParent({ diskProblem: problem });
  });
}
