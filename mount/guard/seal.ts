import { constants, type FileHandle, open, stat } from 'node:fs/promises';
import { ownFunction } from '../../src/io/os/own-functions.ts';
import { resolveMount } from '../mount-point.ts';
import { bareDirectory, withStage } from './stage.ts';

/**
 * A sealed directory has the immutable flag, so that even root cannot write there. A seal guards a
 * bare directory where no placeholder can: across a reboot, and while systemd restarts a mount
 * unit.
 */

/** This modification time tells a seal from a flag that the operator has set: 2001-09-09. */
const SEAL_SECONDS = 1_000_007_400;
/** ioctl_iflags(2), on x86-64 and arm64. */
const FS_IOC_GETFLAGS = 0x8008_6601;
const FS_IOC_SETFLAGS = 0x4008_6602;
const FS_IMMUTABLE_FL = 0x10;

const ioctl = ({ fd }: FileHandle, request: number, flags: Int32Array): boolean =>
  ownFunction('ioctl', 'int', () => ['int', 'ulong', 'void *'])?.(fd, request, flags) === 0;

/** Undefined if the file system has no flags. */
function flagsOf(bare: FileHandle): Int32Array | undefined {
  const flags = new Int32Array(2);
  return ioctl(bare, FS_IOC_GETFLAGS, flags) ? flags : undefined;
}

/** Returns false if the file system lacks the flag, or this process may not change it. */
function setImmutable(bare: FileHandle, isSet: boolean): boolean {
  const flags = flagsOf(bare);
  if (flags === undefined) return false;
  flags[0] = isSet ? flags[0]! | FS_IMMUTABLE_FL : flags[0]! & ~FS_IMMUTABLE_FL;
  return ioctl(bare, FS_IOC_SETFLAGS, flags);
}

async function withBareDirectory<T>(path: string, work: (bare: FileHandle) => Promise<T>): Promise<T> {
  const mounted = await resolveMount(path);
  await using bare = await (mounted === undefined
    ? open(path, constants.O_DIRECTORY)
    : withStage(async (stage) => open(await bareDirectory(stage, mounted.mountPoint))));
  return await work(bare);
}

/** Seals the bare directory, also beneath a mount. Returns false if it stays writable for root. */
export function seal(path: string): Promise<boolean> {
  return withBareDirectory(path, async (bare) => {
    await bare.utimes(SEAL_SECONDS, SEAL_SECONDS);
    return setImmutable(bare, true);
    // These errors come from a directory that is read-only or immutable already.
  }).catch((error: unknown) => ['EROFS', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? ''));
}

/**
 * Sets or clears the immutable flag for good: it is no seal, so no mount removes it. It guards the
 * directory after a power failure too. Returns false if that is impossible. Never rejects.
 */
export function setGuard(path: string, isSet: boolean): Promise<boolean> {
  return withBareDirectory(path, async (bare) => {
    await breakSeal(bare);
    return setImmutable(bare, isSet);
  }).catch(() => false);
}

/** Whether the bare directory has the flag of `setGuard`. Never rejects. */
export function isGuarded(path: string): Promise<boolean> {
  return withBareDirectory(path, async (bare) => {
    const isImmutable = ((flagsOf(bare)?.[0] ?? 0) & FS_IMMUTABLE_FL) !== 0;
    return isImmutable && (await bare.stat()).mtimeMs !== SEAL_SECONDS * 1000;
  }).catch(() => false);
}

async function breakSeal(bare: FileHandle): Promise<boolean> {
  const { mtimeMs, ctime } = await bare.stat();
  if (mtimeMs !== SEAL_SECONDS * 1000 || !setImmutable(bare, false)) return false;
  await bare.utimes(ctime, ctime);
  return true;
}

/** Returns false if no seal was removed. Never rejects. */
export function unseal(path: string): Promise<boolean> {
  return withBareDirectory(path, breakSeal).catch(() => false);
}

/** Removes the seal of a bare directory, if it has one, once `mount` has covered the directory. */
export async function unsealAfter(directory: string, mount: () => Promise<void>): Promise<void> {
  if ((await stat(directory)).mtimeMs !== SEAL_SECONDS * 1000) return await mount();
  await withBareDirectory(directory, async (bare) => {
    await mount();
    await breakSeal(bare);
  });
}
