import { lstat, readdir, realpath, stat } from 'node:fs/promises';
import { type ServedCache, servedMounts } from '../../mount/serving-process.ts';
import { FsError } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import { chunksOf } from '../client/tree/inode-rows.ts';
import { nameOf } from '../content/extents.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import { NoServersError, type TreeClient } from '../library/tree-client.ts';
import type { BlockName } from '../ports/block-service.ts';
import { CliError } from '../text/cli-error.ts';
import { formatBytes } from '../text/output.ts';
import type { ProgressBar } from '../text/progress-bar.ts';
import { administratorName, useKeys } from './discovery/keys.ts';
import { connectAs } from './file-session.ts';
import { contactError } from './no-servers.ts';

/**
 * Blocks that are fetched at the same time. They have at most 32 MiB, which the cache can queue.
 */
const BLOCKS_AT_A_TIME = 8;
const TIMEOUT_MS = 30_000;

interface FoundFile {
  readonly ino: Ino;
  readonly size: number;
}

/**
 * Reads the content of files into the cache of their mount. This process has its own connection to
 * the cluster and shares only the folder of the cache, so the memory of the mount and of the kernel
 * keeps what programs use. `total` counts bytes. Throws CliError.
 */
export async function warmUp(paths: readonly string[], bar: ProgressBar) {
  const cache = await cacheOf(paths);
  const files: FoundFile[] = [];
  useKeys(cache.key, 'admin', administratorName());
  for (const each of paths) {
    await collect(await realpath(each, 'buffer'), (await stat(each)).dev, files);
  }
  const total = files.reduce((sum, { size }) => sum + size, 0);
  const options = { addresses: cache.addresses, timeoutMs: TIMEOUT_MS, cacheBytesMax: 0, diskCache: cache };
  const client = await connectAs('warmup', { ...options, logLevel: 'warn' }).catch((error: unknown) => {
    if (!(error instanceof NoServersError)) throw error;
    throw contactError(error, 'check the servers with: ringfs status HOST:PORT');
  });
  try {
    await warm(client, files, (bytes) => bar.show(bytes, total, formatBytes(total)));
  } finally {
    bar.end();
    await client.close();
  }
  const { failures = 0 } = client.leafCache?.stats() ?? {};
  if (failures > 0) {
    throw new CliError(`${cache.directory} could not be written`, 'check its disk and its owner');
  }
  return { cache, files: files.length, total };
}

/** The cache of the mount that has all these paths. Throws CliError. */
async function cacheOf(paths: readonly string[]): Promise<ServedCache> {
  const mounts = await servedMounts();
  const found = new Set<ServedCache | undefined>();
  for (const each of paths) {
    const { dev } = await stat(each).catch((error: Error) => {
      throw new CliError(
        `cannot read ${each}: ${error.message}`,
        'name a file or directory of a mounted RingFS',
      );
    });
    found.add(mounts.find(({ device }) => device === deviceName(dev))?.cache);
  }
  const [cache, ...others] = found;
  if (others.length > 0) throw new CliError('the paths are of several mounts', 'warm up one mount at a time');
  if (cache !== undefined) return cache;
  throw new CliError(
    `${paths.join(' ')} is not on a RingFS with a cache on disk`,
    'mount it with -o cache-dir=DIR, and run this as the same user; further mounts of a cluster have the cache of the first',
  );
}

/** `major:minor` of a `st_dev` (makedev(3)). */
function deviceName(dev: number): string {
  const major = (dev >>> 8) & 0xfff;
  const minor = (dev & 0xff) | ((dev >>> 12) & 0xfff00);
  return `${major}:${minor}`;
}

/** Leaves out other file systems, and files that are deleted meanwhile. Throws CliError. */
async function collect(name: Buffer, device: number, files: FoundFile[]): Promise<void> {
  const gone = (error: NodeJS.ErrnoException): undefined => {
    if (error.code === 'ENOENT' || error.code === 'ESTALE') return undefined;
    throw new CliError(`cannot read ${name.toString()}: ${error.message}`);
  };
  const stats = await lstat(name).catch(gone);
  if (stats?.dev !== device) return;
  if (stats.isFile()) files.push({ ino: stats.ino as Ino, size: stats.size });
  if (!stats.isDirectory()) return;
  for (const entry of (await readdir(name, 'buffer').catch(gone)) ?? []) {
    await collect(Buffer.concat([name, Buffer.from('/'), entry]), device, files);
  }
}

/** Fetches each block once, even if files share it. `onProgress` gets the bytes that are done. */
async function warm(
  { meta, blocks, leafCache }: TreeClient,
  files: readonly FoundFile[],
  onProgress: (bytes: number) => void,
): Promise<void> {
  const seen = new Set<BlockName>();
  const wanted: BlockName[] = [];
  const fetchWanted = async (): Promise<void> => {
    await Promise.all(wanted.splice(0).map((id) => blocks.get(id)));
    await leafCache?.flush();
  };
  let done = 0;
  for (const file of files) {
    for await (const extent of extentsOf(meta, file)) {
      const [id, { offset }] = [nameOf(extent), extent];
      if (id === undefined || seen.has(id)) continue;
      seen.add(id);
      wanted.push(id);
      if (wanted.length === BLOCKS_AT_A_TIME) await fetchWanted();
      onProgress(done + Math.min(offset, file.size));
    }
    done += file.size;
  }
  await fetchWanted();
}

/** A file that has been deleted has no extents. */
async function* extentsOf(meta: TreeClient['meta'], { ino, size }: FoundFile): AsyncGenerator<Extent> {
  try {
    for await (const { extents } of chunksOf(meta, { ino, size, allocatedBytes: size })) yield* extents;
  } catch (error) {
    if (!(error instanceof FsError) || error.code !== 'ESTALE') throw error;
  }
}
