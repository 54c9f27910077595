import { existsSync } from 'node:fs';
import { open, readdir, readFile, stat, statfs } from 'node:fs/promises';
import path from 'node:path';
import * as z from 'zod';
import { toHex } from '../../base/bytes.ts';
import { isLeftFolder } from '../../base/left-folder.ts';
import { GIB, VIRTUAL_NODES_MAX } from '../../base/limits.ts';
import { draftOf, writeStateFile } from '../../io/os/state-file.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { CliError } from '../../text/cli-error.ts';
import { refuseVersion } from '../../text/json-file.ts';

/**
 * A file says that a directory is a disk of RingFS. The empty mount point of a missing disk has
 * none.
 */

export const MARKER = 'ringfs-disk.json';
const PROBE = '.probe';
const NODE = 'node';
/** All that RingFS keeps in the directory of a disk. */
export const DISK_FILES: readonly string[] = [NODE, PROBE, MARKER];
const FORMAT = 1;
/**
 * A disk gets blocks in proportion to its virtual nodes. With fewer, its share would be a matter of
 * luck.
 */
const BYTES_PER_VIRTUAL_NODE = 128 * GIB;
const VIRTUAL_NODES_MIN = 16;

const schema = z.object({
  format: z.literal(FORMAT),
  name: z.string().regex(/^[0-9a-f]{6}$/),
  virtualNodes: z.int().min(1).max(VIRTUAL_NODES_MAX),
});

export type DiskMarker = z.infer<typeof schema>;

/** The data directory of the block node of a disk. */
export const dataOnDisk = (disk: string): string => path.join(disk, NODE);

export const isMarked = (disk: string): boolean => existsSync(path.join(disk, MARKER));

/** Throws CliError. */
export async function readMarker(disk: string): Promise<DiskMarker> {
  const file = path.join(disk, MARKER);
  try {
    const raw: unknown = JSON.parse(await readFile(file, 'utf8'));
    refuseVersion(file, raw, { oldest: FORMAT, newest: FORMAT });
    return schema.parse(raw);
  } catch (error) {
    if (error instanceof CliError) throw error;
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === undefined) throw new CliError(`${file} is damaged`, 'replace the disk, and remove its node');
    if (code !== 'ENOENT') {
      throw new CliError(`the disk ${disk} cannot be read: ${message}`, 'check the disk');
    }
    throw new CliError(
      `${disk} has no ${MARKER}`,
      `mount the disk; if it is a new one, run: ringfs disk add ${disk}`,
    );
  }
}

/** Reads the marker, and makes a write durable. A full disk works. Throws CliError. */
export async function tryDisk(disk: string): Promise<DiskMarker> {
  const marker = await readMarker(disk);
  try {
    const file = await open(path.join(disk, PROBE), 'w', 0o600);
    await file
      .writeFile(systemRandom.bytes(16))
      .then(() => file.datasync())
      .finally(() => file.close());
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== 'ENOSPC' && code !== 'EDQUOT') {
      throw new CliError(`the disk ${disk} fails: ${message}`, 'check the disk');
    }
  }
  return marker;
}

export const virtualNodesFor = (diskBytes: number): number =>
  Math.min(Math.max(Math.round(diskBytes / BYTES_PER_VIRTUAL_NODE), VIRTUAL_NODES_MIN), VIRTUAL_NODES_MAX);

export interface NewDisk {
  readonly virtualNodes?: number | undefined;
  /** Even on the root file system. */
  readonly force?: boolean | undefined;
}

/** Throws CliError, or an error of the disk, unless the directory is marked or may be. */
export async function checkDisk(disk: string, { force }: NewDisk): Promise<void> {
  const names = await readdir(disk);
  if (names.includes(MARKER)) return void (await readMarker(disk));
  if (force !== true && (await stat(disk)).dev === (await stat('/')).dev) {
    throw new CliError(`${disk} is on the root file system`, 'mount the disk first; or use --force');
  }
  const other = names.find(
    (name) => name !== 'lost+found' && name !== draftOf(MARKER) && !isLeftFolder(name),
  );
  if (other !== undefined) {
    throw new CliError(`${disk} is not empty: it has ${other}`, 'name an empty directory on that disk');
  }
}

/** Call `checkDisk` first. Marking again changes nothing. Throws errors of the disk. */
export async function markDisk(disk: string, { virtualNodes }: NewDisk): Promise<void> {
  if (isMarked(disk)) return;
  const { blocks, bsize } = await statfs(disk);
  const marker = {
    format: FORMAT,
    name: toHex(systemRandom.bytes(3)),
    virtualNodes: virtualNodes ?? virtualNodesFor(blocks * bsize),
  } as const;
  await writeStateFile(path.join(disk, MARKER), `${JSON.stringify(marker, null, 2)}\n`);
}
