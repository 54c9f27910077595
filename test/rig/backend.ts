import type { ChildProcess } from 'node:child_process';
import type { Machine } from './cluster.ts';
import type { Link } from './faults/link.ts';
import type { Released } from './released-build.ts';

/**
 * The RingFS build on a machine: this clone, the same with a higher version, or a release.
 */
export type Build = 'this' | 'next' | Released;

/** The key of the cluster, below the root of its backend. */
export const KEY_FILE = 'cluster.key';

/**
 * A way to provide machines. Each machine has an address, a data directory that outlives its
 * process, and at most one RingFS process.
 */
export interface Backend {
  readonly form: 'netns' | 'docker';
  /** The first three bytes of every address, with the final dot. */
  readonly subnet: string;
  /** The directory on this host for data, clocks and logs. */
  readonly root: string;
  /** Creates the network and connects all machines to it. No process runs yet. */
  connect(machines: readonly Machine[], mtu?: number): Promise<void>;
  /** Absent if the links of this backend cannot fail. */
  link?(machine: Machine): Link;
  /** The path of a directory below `root`, as the machine's process sees it. */
  inside(machine: Machine, folder: 'data' | 'clock'): string;
  /** The path of `KEY_FILE`, as the machine's process sees it. */
  readonly keyFile: string;
  /** The directory that a mount's machine mounts, as its process sees it. */
  directory(machine: Machine): string;
  run(
    machine: Machine,
    args: readonly string[],
    options: { readonly build: Build; readonly env: Readonly<Record<string, string>> },
  ): Promise<void>;
  /** The process id of RingFS on this host. Undefined: no process runs. */
  pid(machine: Machine): Promise<number | undefined>;
  /** Sends the signal and waits until the process has ended. */
  end(machine: Machine, signal: 'SIGKILL' | 'SIGTERM'): Promise<void>;
  isMounted(machine: Machine): Promise<boolean>;
  /**
   * Runs a command in the network of a machine. Does nothing if the machine has no network because
   * no process runs there.
   */
  inNetwork(machine: Machine, ...command: readonly string[]): Promise<void>;
  /** Runs a RingFS command that can reach all machines. */
  ringfs(args: readonly string[]): Promise<string>;
  /** Runs Node.js where it can reach all machines, with pipes for its input and output. */
  operator(args: readonly string[]): ChildProcess;
  worker(machine: Machine, args: readonly string[]): ChildProcess;
  /** The whole output of the machine's processes so far. */
  log(machine: Machine): Promise<string>;
  /** Ends all processes and removes everything except `root`. */
  close(): Promise<void>;
}
