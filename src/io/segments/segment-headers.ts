/** The headers of segments that a start reads. */

import { equalBytes } from '../../base/bytes.ts';
import { versionRefusal } from '../../base/format-version.ts';
import { BlockStoreError } from '../../ports/block-store.ts';
import type { Logger } from '../../ports/logger.ts';
import type { BadSectors } from './bad-sectors.ts';
import type { Checkpoint } from './block-index.ts';
import { headerBytesOf, type SegmentFiles, withSegment } from './files.ts';
import {
  decodeSegmentHeader,
  SEGMENT_VERSIONS,
  type SegmentHeader,
  segmentVersion,
  storedName,
} from './format.ts';

/** By the number of the segment, in order. Undefined: the header is unreadable. */
export type Headers = ReadonlyMap<number, SegmentHeader | undefined>;

/** A start reads the headers of at least so many of the newest segments. */
const NEWEST_SEGMENTS = 16;

export function storeIdOf(headers: Headers): Uint8Array | undefined {
  return [...headers.values()].find((header) => header !== undefined)?.storeId;
}

/**
 * The headers of the segments that a recovery replays, and of the newest ones. These show whether
 * the checkpoint belongs to the store, and whether a newer program has written to it. The older
 * segments are left to `Inspection`. Without a usable checkpoint, all headers are read.
 */
export async function neededHeaders(
  numbers: readonly number[],
  checkpoint: Checkpoint | undefined,
  read: (segments: readonly number[]) => Promise<Headers>,
): Promise<Headers> {
  if (checkpoint === undefined) return await read(numbers);
  const from = Math.min(checkpoint.position.segment, numbers.at(-NEWEST_SEGMENTS) ?? 0);
  const newest = await read(numbers.filter((segment) => segment >= from));
  const storeId = storeIdOf(newest);
  if (storeId !== undefined && equalBytes(storeId, checkpoint.storeId)) return newest;
  return new Map([...(await read(numbers.filter((segment) => segment < from))), ...newest]);
}

interface HeaderOptions {
  readonly owner: { readonly clusterId: string; readonly nodeId: string };
  readonly badSectors: BadSectors;
}

/** Throws BlockStoreError for a segment of another cluster, or of a newer program. */
export async function readHeaders(
  {
    files,
    logger,
    signal,
  }: { readonly files: SegmentFiles; readonly logger: Logger; readonly signal?: AbortSignal },
  numbers: readonly number[],
  { owner, badSectors }: HeaderOptions,
): Promise<Headers> {
  const headers = new Map<number, SegmentHeader | undefined>();
  for (const segment of numbers) {
    signal?.throwIfAborted();
    const bytes = await withSegment(files, segment, (file) =>
      headerBytesOf(badSectors.tolerate(segment, file)),
    );
    const header = decodeSegmentHeader(bytes);
    refuseUnknownVersion(segment, bytes);
    if (header === undefined) logger.error({ segment }, 'a segment header is unreadable');
    else if (header.clusterId !== storedName(owner.clusterId)) {
      const message = `segments belong to cluster ${header.clusterId}, not ${owner.clusterId}`;
      throw new BlockStoreError('io', message);
    } else if (header.nodeId !== storedName(owner.nodeId)) {
      logger.warn({ segment, writtenBy: header.nodeId }, 'a segment was written under another node name');
    }
    headers.set(segment, header);
  }
  return headers;
}

/** Throws if a newer program wrote the segment. Its blocks are intact, so it is not damaged. */
function refuseUnknownVersion(segment: number, bytes: Uint8Array): void {
  const version = segmentVersion(bytes);
  const wrong = version === undefined ? undefined : versionRefusal(version, SEGMENT_VERSIONS);
  if (wrong === undefined) return;
  throw new BlockStoreError('io', `segment ${segment} ${wrong.problem}: ${wrong.advice}`);
}
