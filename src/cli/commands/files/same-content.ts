import { type FileHandle, open } from 'node:fs/promises';
import type { Session } from '../../../admin/file-session.ts';
import { equalBytes, toHex } from '../../../base/bytes.ts';
import { Hole } from '../../../base/parts.ts';
import { isZeros } from '../../../base/zeros.ts';
import type { FileInfo } from '../../../client/files/file-info.ts';
import type { FilePath } from '../../../client/files/files.ts';
import type { OpenFile } from '../../../client/files/open-file.ts';
import { hashBlock } from '../../../content/block-hash.ts';
import { localParts } from '../../../io/os/local-parts.ts';
import { extentsOf } from './cluster-files.ts';

/**
 * Whether a local file has the content of a file of the cluster with the same size. Equal times do
 * not prove that: archives and reproducible builds give many files one time.
 *
 * A whole block is compared by its hash, so a resumed copy fetches little. The rest is fetched, and
 * so is all of an encrypted cluster.
 */
export async function hasSameContent(
  { files, client }: Session,
  path: FilePath,
  info: FileInfo,
  localPath: Buffer,
): Promise<boolean> {
  await using local = await open(localPath).catch(() => undefined);
  if (local === undefined) return false;
  await using remote = await files.open(path);
  let compared = 0;
  for (const { offset, length, blockId, blockLength } of await extentsOf(client, info)) {
    if (length !== blockLength) continue;
    const { id } = hashBlock(await bytesAt(local, offset, length));
    if (!(await areEqual(remote, local, compared, id === toHex(blockId) ? offset : offset + length))) {
      return false;
    }
    compared = offset + length;
  }
  return await areEqual(remote, local, compared, info.size);
}

async function areEqual(remote: OpenFile, local: FileHandle, start: number, end: number): Promise<boolean> {
  let at = start;
  for await (const part of remote.parts(start, end)) {
    const isEqual =
      part instanceof Hole
        ? await hasZeros(local, at, at + part.length)
        : equalBytes(part, await bytesAt(local, at, part.length));
    if (!isEqual) return false;
    at += part.length;
  }
  return at === end;
}

async function hasZeros(file: FileHandle, start: number, end: number): Promise<boolean> {
  const { size, blocks } = await file.stat();
  let at = start;
  for await (const part of localParts({ fd: file.fd, size, blocks }, start, end)) {
    if (!(part instanceof Hole || isZeros(part))) return false;
    at += part.length;
  }
  return at === end;
}

async function bytesAt(file: FileHandle, offset: number, length: number): Promise<Uint8Array> {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, offset);
  return buffer.subarray(0, bytesRead);
}
