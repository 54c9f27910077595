import { once } from 'node:events';
import { createReadStream, existsSync, fstatSync, renameSync, statSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import path from 'node:path';
import { refusingOldDump } from '../../admin/old-release.ts';
import type { SnapshotPart } from '../../gen/ringfs/v1/raft.ts';
import { syncDirectory } from '../../io/os/sync-directory.ts';
import type { KvStore } from '../../ports/kv-store.ts';
import { decodeDump } from '../../server/meta/maintenance/dump-format.ts';
import { copyRows, readDumpHeader } from '../../server/meta/maintenance/load-dump.ts';
import { CliError } from '../../text/cli-error.ts';

const READ_BYTES = 1 << 20;

/** As readDumpParts(). Reading throws CliError if the dump needs a migration. */
export const readDumpFile = (file: string): AsyncIterableIterator<SnapshotPart> =>
  refusingOldDump(file, readDumpParts(file));

/** `-` is standard input. Reading throws MaintenanceError if the dump is damaged or incomplete. */
export function readDumpParts(file: string): AsyncIterableIterator<SnapshotPart> {
  if (file === '-') return decodeDump(process.stdin);
  if (!existsSync(file)) {
    throw new CliError(`there is no ${file}`, 'name a file that ringfs meta dump has written');
  }
  return decodeDump(createReadStream(file, { highWaterMark: READ_BYTES }) as AsyncIterable<Buffer>);
}

/**
 * `-` is standard output. A file gets its name after its content is synced, so it is never
 * incomplete. Returns the number of bytes.
 */
export async function writeDumpFile(file: string, pieces: AsyncIterable<Uint8Array>): Promise<number> {
  if (file === '-') return await writeAll(pieces, writeOut);
  if (existsSync(file)) throw new CliError(`${file} exists`, 'a dump is not overwritten: name another file');
  const temporary = `${file}.part`;
  // A killed command leaves this file. A command that still runs notices that it was replaced.
  await rm(temporary, { force: true });
  await using handle = await open(temporary, 'wx', 0o600);
  const isOwn = (): boolean =>
    statSync(temporary, { bigint: true, throwIfNoEntry: false })?.ino ===
    fstatSync(handle.fd, { bigint: true }).ino;
  try {
    const bytes = await writeAll(pieces, (piece) => handle.writeFile(piece));
    await handle.sync();
    if (!isOwn()) throw new CliError(`another command writes ${file} too`, 'name another file');
    renameSync(temporary, file);
    await syncDirectory(path.dirname(file));
    return bytes;
  } catch (error) {
    if (isOwn()) await rm(temporary, { force: true });
    throw error;
  }
}

/** Returns the number of bytes. */
async function writeAll(
  pieces: AsyncIterable<Uint8Array>,
  write: (piece: Uint8Array) => Promise<void>,
): Promise<number> {
  let bytes = 0;
  for await (const piece of pieces) {
    await write(piece);
    bytes += piece.length;
  }
  return bytes;
}

/** Writes to standard output. Unlike `write` of output.ts, it passes on the error of the stream. */
export async function writeOut(data: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(data)) await once(process.stdout, 'drain');
}

/** Writes the rows of a dump to `rows`, and closes `parts`. Throws MaintenanceError. */
export async function copyDump(
  parts: AsyncIterator<SnapshotPart>,
  rows: Pick<KvStore, 'write'>,
): Promise<{ clusterId: string; index: number; rows: number }> {
  try {
    const { clusterId, meta } = await readDumpHeader(parts);
    return { clusterId, index: meta?.index ?? 0, rows: await copyRows(parts, rows) };
  } finally {
    await parts.return?.();
  }
}
