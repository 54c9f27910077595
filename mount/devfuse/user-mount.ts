import { type DescriptorSocket, loadDescriptorCalls } from '../descriptor-calls.ts';
import { MountError, umountPath } from '../mount-point.ts';
import { findFusermount } from '../system-programs.ts';
import type { KernelMountOptions } from './kernel-mount.ts';
import { INHERITED_FD, runMountProgram } from './mount-program.ts';

/**
 * An ordinary user mounts through fusermount3(1). It opens /dev/fuse, mounts, and sends the open
 * device to the socket that _FUSE_COMMFD names. It has no part in the requests that follow.
 */

export const NAMELESS_ADVICE = 'add this uid to /etc/passwd, or let root mount';
export const APPARMOR_ADVICE =
  'mount below your home, /mnt, /media or /tmp, or allow the directory in /etc/apparmor.d/local/fusermount3';

export interface UserMount {
  /** The open device. */
  readonly fd: number;
  /** False also if it was wanted, but /etc/fuse.conf does not allow it. */
  readonly allowOther: boolean;
}

interface UserMountTools {
  readonly program: string;
  readonly openSocket: () => DescriptorSocket;
}

/** Throws MountError `not-root` if this machine lacks what an ordinary user needs for devfuse. */
export async function userMountTools(): Promise<UserMountTools> {
  const program = findFusermount('fusermount3');
  if (program === undefined) throw new MountError('not-root', 'fusermount3 is missing; install fuse3');
  try {
    return { program, openSocket: (await loadDescriptorCalls()).openPair };
  } catch (cause) {
    const message = 'the npm package koffi cannot be loaded; install RingFS with its optional packages';
    throw new MountError('not-root', message, { cause });
  }
}

/** Options for fusermount3. It always adds `nosuid` and `nodev`. */
export function userMountOptions(options: KernelMountOptions): string {
  const list = [
    `fsname=${options.fsName.replace(/[\\,]/g, '\\$&')}`,
    'subtype=ringfs',
    ...(options.ownPermissions === true ? [] : ['default_permissions']),
    `max_read=${options.maxReadBytes}`,
  ];
  if (options.allowOther) list.push('allow_other');
  if (options.readOnly === true) list.push('ro');
  if (options.noExec === true) list.push('noexec');
  if (options.noAtime === true) list.push('noatime');
  return list.join(',');
}

/** Throws MountError. */
export async function mountAsUser(directory: string, options: KernelMountOptions): Promise<UserMount> {
  const { allowOther } = options;
  try {
    return { fd: await runFusermount(directory, options), allowOther };
  } catch (error) {
    if (!(error instanceof MountError)) throw error;
    if (allowOther && error.message.includes('user_allow_other')) {
      return await mountAsUser(directory, { ...options, allowOther: false });
    }
    if (error.message.endsWith('could not determine username')) {
      throw new MountError('not-root', `${error.message}; ${NAMELESS_ADVICE}`);
    }
    const advice = adviceOnRefusal(error.message);
    throw advice === undefined ? error : new MountError('failed', `${error.message}; ${advice}`);
  }
}

/** `message` ends with the words of fusermount3. */
export function adviceOnRefusal(message: string): string | undefined {
  if (message.endsWith('mount failed: Permission denied')) {
    return `AppArmor may forbid this place; ${APPARMOR_ADVICE}`;
  }
  if (!message.endsWith('Operation not permitted')) return undefined;
  return 'it must be setuid root, without no_new_privs, and a container needs --cap-add SYS_ADMIN';
}

async function runFusermount(directory: string, options: KernelMountOptions): Promise<number> {
  const { program, openSocket } = await userMountTools();
  const socket = openSocket();
  try {
    const args = ['-o', userMountOptions(options), '--', directory];
    const env = { _FUSE_COMMFD: String(INHERITED_FD) };
    await runMountProgram(program, args, { fd: socket.peerFd, directory, env });
    return await receiveDevice(socket, directory);
  } finally {
    socket.close();
  }
}

async function receiveDevice(socket: DescriptorSocket, directory: string): Promise<number> {
  try {
    return socket.receive();
  } catch (cause) {
    // The directory may be mounted, and no process could serve it.
    await umountPath(directory, { lazy: true }).catch(() => {});
    const reason = (cause as Error).message;
    throw new MountError('failed', `fusermount3 handed over no device for ${directory}: ${reason}`, {
      cause,
    });
  }
}
