import { existsSync, statSync } from 'node:fs';
import { release } from 'node:os';
import { ownUid } from '../user-folder.ts';

/**
 * Decides whether a mount gets the type fuseblk by default. For that type, the kernel waits for the
 * answers to RELEASE and DESTROY, and no signal ends the wait. The mount hangs if the waiting
 * thread is one of its own process:
 *
 * - The last process of a mount namespace sends DESTROY while it exits. In a container, that can be
 *   the mount process.
 * - Before Linux 6.18 (commit 26e5c67deb2e), the thread that answers an asynchronous read of a
 *   closed file sends the RELEASE.
 */

/** Inode numbers of the machine's own namespaces. linux/nsfs.h has them since Linux 6.18. */
const INITIAL_NAMESPACES = { mnt: 0xefff_fff8, pid: 0xefff_fffc, user: 0xefff_fffd } as const;

export interface FuseblkMachine {
  /** As uname -r prints it. */
  readonly kernel: string;
  readonly isRoot: boolean;
  /** The process is in the mount and PID namespaces that last as long as the machine runs. */
  readonly inInitialNamespaces: boolean;
  readonly inInitialUserNamespace: boolean;
  readonly hasLoopDevices: boolean;
}

export interface FuseblkDecision {
  readonly isChosen: boolean;
  /** A clause for people, which can follow "because". */
  readonly reason: string;
}

/** Linux 6.18 is the first that sends SYNCFS for the type fuseblk. `kernel` is from uname -r. */
export function hasFuseblkSync(kernel: string): boolean {
  const [major = 0, minor = 0] = kernel.split('.').map((part) => Number.parseInt(part, 10));
  return major > 6 || (major === 6 && minor >= 18);
}

/** What `fuseblk=auto` means on a machine. A source with a slash never gets the type by default. */
export function decideFuseblk(machine: FuseblkMachine = ownMachine()): FuseblkDecision {
  const refused = (reason: string): FuseblkDecision => ({ isChosen: false, reason });
  if (!machine.isRoot) return refused('fuseblk needs root');
  if (!hasFuseblkSync(machine.kernel)) {
    return refused('any user can deadlock a fuseblk mount before Linux 6.18');
  }
  if (!machine.inInitialNamespaces) {
    return refused('a fuseblk mount can keep a container or mount namespace from ending');
  }
  if (!machine.hasLoopDevices) return refused('fuseblk needs a loop device');
  return { isChosen: true, reason: 'root mounts outside of a container, on Linux 6.18 or later' };
}

export function ownMachine(): FuseblkMachine {
  const isInitial = (name: keyof typeof INITIAL_NAMESPACES): boolean =>
    statSync(`/proc/self/ns/${name}`, { throwIfNoEntry: false })?.ino === INITIAL_NAMESPACES[name];
  return {
    kernel: release(),
    isRoot: ownUid() === 0,
    inInitialNamespaces: isInitial('mnt') && isInitial('pid'),
    inInitialUserNamespace: isInitial('user'),
    hasLoopDevices: existsSync('/dev/loop-control'),
  };
}
