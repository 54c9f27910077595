import { closeSync } from 'node:fs';
import { mkdir, open, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { FsError } from '../src/base/errno.ts';
import { isWithin } from '../src/base/is-within.ts';
import { openByHandle } from '../src/io/os/file-calls.ts';
import type { MountFlags } from './front-end.ts';
import { type Attach, withStage } from './guard/stage.ts';
import { setMountFlags } from './mount-flags.ts';
import { detachTopmost, findMount, type MountEntry, MountError, rootOf, runCommand } from './mount-point.ts';

/** Bind mounts of one directory of a file system. They need root. */

/** A directory of a file system. */
export interface Part {
  /** From the root of the file system. */
  readonly path: string;
  /** Undefined for that root. */
  readonly ino: number | undefined;
}

/** No path of this machine gives access to the part. Nothing was mounted. */
export class OutOfReach extends MountError {
  constructor(message: string, options?: { cause?: unknown }) {
    super('failed', message, options);
  }
}

/** The handle of the root of each FUSE file system: node 1, in two halves, and generation 0. */
const ROOT_HANDLE = { type: 0x81, bytes: new Uint8Array(Uint32Array.of(0, 1, 0).buffer) };

/** Mounts a new file system with `attach`, and shows only its `part` at `directory`. */
export async function mountPart(
  attach: Attach,
  part: Part,
  directory: string,
  flags: MountFlags,
): Promise<void> {
  let isStaged = false;
  try {
    await withStage(async (stage) => {
      isStaged = true;
      const whole = join(stage, 'whole');
      await mkdir(whole);
      await attach(whole);
      try {
        const entry = await findMount(whole);
        await bindPart(entry === undefined ? [] : [entry], part, directory, flags);
      } finally {
        // The end of the stage would leave the entry of this mount in the table of mount(8).
        await detachTopmost(whole);
      }
    });
  } catch (cause) {
    throw isStaged ? cause : new OutOfReach((cause as Error).message, { cause });
  }
}

/** `entries` are mount points of one file system. Throws OutOfReach, and MountError. */
export async function bindPart(
  entries: readonly MountEntry[],
  part: Part,
  directory: string,
  flags: MountFlags,
): Promise<void> {
  for (const entry of entries) {
    const bind = (source: string): Promise<boolean> => tryBind(source, entry.device, part, directory);
    const below = await pathBelow(entry, part);
    const isBound =
      (below !== undefined && (await bind(below))) ||
      (entry.root !== '/' && (await withRootOf(entry, (root) => bind(`${root}${part.path}`))));
    if (!isBound) continue;
    try {
      return await setMountFlags(directory, flags);
    } catch (error) {
      await detachTopmost(directory);
      throw error;
    }
  }
  throw new OutOfReach(`root cannot reach ${part.path} through another mount point`);
}

/** The path of the part below a mount point, if that shows it. */
async function pathBelow(entry: MountEntry, { path, ino }: Part): Promise<string | undefined> {
  if (!isWithin(path, rootOf(entry))) return undefined;
  const local = join(entry.mountPoint, relative(rootOf(entry), path));
  if (entry.root === '/') return local;
  // The kernel keeps the old name of a root that another machine has renamed.
  return (await stat(local).catch(() => undefined))?.ino === ino ? local : undefined;
}

/**
 * Runs `work` with a path of the root of the file system, which no mount point may show. A hidden
 * mount of that root would keep the file system alive after its last unmount. Returns false
 * without CAP_DAC_READ_SEARCH or koffi.
 */
async function withRootOf(entry: MountEntry, work: (root: string) => Promise<boolean>): Promise<boolean> {
  await using inside = await open(entry.mountPoint, 'r').catch(() => undefined);
  if (inside === undefined) return false;
  let fd: number | undefined;
  try {
    fd = openByHandle(inside.fd, ROOT_HANDLE);
    return await work(`/proc/${process.pid}/fd/${fd}`);
  } catch (error) {
    if (error instanceof FsError) return false;
    throw error;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

async function tryBind(source: string, device: string, { path }: Part, directory: string): Promise<boolean> {
  // A squashed root may lack the right to reach the part.
  if ((await runCommand('mount', ['-i', '-c', '--bind', source, directory])).failed) return false;
  const bound = await findMount(directory);
  if (bound?.device === device && rootOf(bound) === path) return true;
  // The older mount point was unmounted meanwhile, or another mount covers the part.
  await detachTopmost(directory);
  return false;
}
