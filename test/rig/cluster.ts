import type { Released } from './released-build.ts';

/** The cluster that a scenario needs. */
export interface ClusterSpec {
  /** Number of servers with metadata and blocks: s1, s2, ... */
  readonly metas: number;
  /** Number of servers with blocks only: b1, b2, ... */
  readonly blocks: number;
  /** Number of machines without a server, for scenarios that add servers: x1, x2, ... */
  readonly spares: number;
  /** Number of mounts: m1, m2, ... */
  readonly mounts: number;
  /** Additional flags of every server. */
  readonly serverFlags: readonly string[];
  /** Size of each server's volume. Undefined: no limit. */
  readonly volumeMegabytes: number | undefined;
  /** Size of each server's ext4 on a loop device. Undefined: servers use the host's file system. */
  readonly diskGibibytes: number | undefined;
  /** Set if scenarios break the links of machines. */
  readonly mtu: number | undefined;
  /** Whether the clocks of the servers can be set. */
  readonly clocks: boolean;
  /** Machines that begin with an earlier release. */
  readonly released: Readonly<Record<string, Released>>;
}

export const CLUSTER_DEFAULT: ClusterSpec = {
  metas: 3,
  blocks: 0,
  spares: 0,
  mounts: 2,
  serverFlags: [],
  volumeMegabytes: undefined,
  diskGibibytes: undefined,
  mtu: undefined,
  clocks: false,
  released: {},
};

/** The images are sparse. An hour of work fits. */
export const LOOP_DISKS: Partial<ClusterSpec> = { diskGibibytes: 64 };
export const JUMBO_FRAMES: Partial<ClusterSpec> = { mtu: 9_000 };

/** Whether disks or links fail. Containers have neither. */
export const hasHardware = ({ diskGibibytes, mtu }: Partial<ClusterSpec> = {}): boolean =>
  diskGibibytes !== undefined || mtu !== undefined;

export const PORT = 7400;

type MachineKind = 'meta' | 'block' | 'spare' | 'mount';

export interface Machine {
  readonly name: string;
  readonly kind: MachineKind;
  /** The last byte of the machine's address. */
  readonly host: number;
}

const KINDS: readonly (readonly [MachineKind, prefix: string, host: number])[] = [
  ['meta', 's', 10],
  ['block', 'b', 30],
  ['spare', 'x', 50],
  ['mount', 'm', 70],
];

export function machinesOf({ metas, blocks, spares, mounts }: ClusterSpec): readonly Machine[] {
  const counts: Readonly<Record<MachineKind, number>> = {
    meta: metas,
    block: blocks,
    spare: spares,
    mount: mounts,
  };
  return KINDS.flatMap(([kind, prefix, host]) =>
    Array.from({ length: counts[kind] }, (_, i) => ({ name: `${prefix}${i + 1}`, kind, host: host + i + 1 })),
  );
}
