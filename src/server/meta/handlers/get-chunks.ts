import { FsError } from '../../../base/errno.ts';
import {
  CHUNK_SIZE_BYTES,
  CHUNKS_PER_REPLY_MAX,
  FILE_SIZE_BYTES_MAX,
  INLINE_BYTES_PER_REPLY_MAX,
  NEXT_FILES_BYTES_MAX,
} from '../../../base/limits.ts';
import { getFileStarts, nextChunks, getChunks as readChunks } from '../../../core/namespace/read.ts';
import { referenceCounts } from '../../../core/namespace/read-reclaim.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import type { GetChunksReply, GetChunksRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { Chunk } from '../../../gen/ringfs/v1/namespace.ts';
import { insideAmong } from '../access/key-rights.ts';
import { isSquashed } from '../leader/permissions.ts';
import { withoutPacks } from '../replica/packed-content.ts';
import type { SessionContext } from '../requests/context.ts';
import { leasedRead } from '../requests/leased-read.ts';

const CHUNKS_PER_FILE_MAX = FILE_SIZE_BYTES_MAX / CHUNK_SIZE_BYTES;

/**
 * Leases the inode, and the next files. Next files outside the path of the client are left out.
 * Throws FsError ESTALE, and EINVAL for too many chunks.
 */
export async function getChunks(ctx: SessionContext, request: GetChunksRequest): Promise<GetChunksReply> {
  checkChunkRange(request);
  const reply = await (ctx.rights?.subtree === undefined ? leasedLayouts : layoutsInside)(ctx, request);
  if (request.knownRow !== undefined) ctx.lead.sentRows.abridge(reply, request.knownRow);
  return reply;
}

async function layoutsInside(ctx: SessionContext, request: GetChunksRequest): Promise<GetChunksReply> {
  const nextFiles = await insideAmong(ctx, request.nextFiles);
  const reply = await leasedLayouts(ctx, { ...request, nextFiles });
  // A file may have left the subtree before its state was read.
  const inside = await insideAmong(ctx, nextFiles);
  reply.nextFiles = reply.nextFiles.filter(({ attr }) => inside.includes(attr!.ino));
  return reply;
}

function leasedLayouts(ctx: SessionContext, request: GetChunksRequest): Promise<GetChunksReply> {
  const { ino, nextFiles } = request;
  return leasedRead(ctx, [ino, ...nextFiles], async () => {
    const { state } = ctx.replica;
    const read = await layoutsIn(state, request);
    const attrs = [read.attr!, ...read.nextFiles.map((start) => start.attr!)];
    const reply = ctx.rights === undefined ? read : await hidePacks(ctx, read);
    // The counts would tell a client with a path of equal content outside of it.
    if (request.withReferences !== true || ctx.rights?.subtree !== undefined) return { reply, attrs };
    const counts = await referenceCounts(state, reply.chunks[0]?.extents ?? []);
    return { reply: { ...reply, references: { counts } }, attrs };
  });
}

/** Throws FsError EINVAL. */
export function checkChunkRange({ first, count, skipAbsent = false }: GetChunksRequest): void {
  const end = skipAbsent ? first : first + count;
  if (count > CHUNKS_PER_REPLY_MAX || end > CHUNKS_PER_FILE_MAX) {
    throw new FsError('EINVAL', `${count} chunks from ${first}; at most ${CHUNKS_PER_REPLY_MAX} at a time`);
  }
}

/** Throws FsError ESTALE. */
export async function layoutsIn(rows: RowSource, request: GetChunksRequest): Promise<GetChunksReply> {
  const read = request.skipAbsent === true ? nextChunks : readChunks;
  const [{ chunks, attr }, nextFiles] = await Promise.all([
    read(rows, request.ino, request.first, request.count),
    getFileStarts(rows, request.nextFiles),
  ]);
  // The client judges by the sizes of the files, but cut pieces take more than that.
  let bytes = 0;
  const fitting = nextFiles.filter(({ chunk }) => {
    for (const { inline } of chunk?.extents ?? []) bytes += inline.length;
    return bytes <= INLINE_BYTES_PER_REPLY_MAX;
  });
  return { chunks, attr, leased: false, nextFiles: fitting };
}

/**
 * Takes out the names of packs that the client may not read whole. Throws FsError EIO, ETIMEDOUT.
 * Next files that cannot be read, or do not fit, are left out.
 */
export async function hidePacks(
  { blocks, lead, rights }: SessionContext,
  reply: GetChunksReply,
): Promise<GetChunksReply> {
  const hasPath = rights?.subtree !== undefined;
  const key = !hasPath && isSquashed(rights) ? await lead.permissions.of(rights) : undefined;
  if (key === undefined && !hasPath) return reply;
  const mayName = key && ((pack: Uint8Array) => lead.permissions.mayNamePack(key, pack));
  const shown = (chunk: Chunk): Promise<Chunk> => withoutPacks(blocks, chunk, lead.signal, mayName);
  const chunks = await Promise.all(reply.chunks.map(shown));
  const nextFiles: GetChunksReply['nextFiles'] = [];
  let bytes = 0;
  for (const { attr, chunk } of reply.nextFiles) {
    if (bytes >= NEXT_FILES_BYTES_MAX) break;
    const inlined = chunk && (await shown(chunk).catch(() => undefined));
    if (inlined === undefined && chunk !== undefined) break;
    nextFiles.push({ attr, chunk: inlined });
    for (const { inline } of inlined?.extents ?? []) bytes += inline.length;
  }
  return { ...reply, chunks, nextFiles };
}
