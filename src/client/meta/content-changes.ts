import { FILE_SIZE_BYTES_MAX } from '../../base/limits.ts';
import { checkedExtents } from '../../core/namespace/content.ts';
import { extentsIn } from '../../core/namespace/extents.ts';
import type { Attr, CommitOk, Extent, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { ContentChange } from './chunk-cache.ts';

const CLEAR: ContentChange = { type: 'clear' };

/**
 * The effects of a commit on the content of a file, in order. `file` has its attributes after the
 * commit. Undefined if the effects do not follow from the operations.
 *
 * Each operation on a file increments its version. If the count differs, the versions of the chunks
 * are not known.
 */
export function contentChanges(
  ops: readonly Op[],
  { results }: CommitOk,
  file: Attr,
  previousVersion: number,
): ContentChange[] | undefined {
  const changes: ContentChange[] = [];
  let version = previousVersion;
  for (const [at, { body }] of ops.entries()) {
    const result = results[at];
    if (body === undefined || result?.ino !== file.ino) continue;
    const more = changesOf(body, result.offset, ++version, file);
    if (more === undefined) return undefined;
    changes.push(...more);
  }
  return version === file.version ? changes : undefined;
}

/** `offset` is the place of an append, and 0 for other operations. */
function changesOf(
  body: NonNullable<Op['body']>,
  offset: number,
  version: number,
  file: Attr,
): ContentChange[] | undefined {
  switch (body.$case) {
    case 'makeNode':
      return [CLEAR];
    case 'setAttr': {
      const { size } = body.value;
      if (size === undefined) return [];
      return [size === 0 ? CLEAR : { type: 'punch', version, from: size, to: FILE_SIZE_BYTES_MAX }];
    }
    case 'writeExtents':
    case 'appendExtents': {
      const extents = checkedExtents(body.value.extents, offset);
      const write = { type: 'write', version, extents } as const;
      if (body.$case === 'appendExtents') return [write];
      // The size of the file is known only after the last change of its content.
      const isLast = version === file.dataVersion;
      if (!body.value.keepSize) return isLast && coversAll(extents, file.size) ? [CLEAR, write] : [write];
      return isLast ? [{ ...write, extents: extentsIn(extents, 0, file.size) }] : undefined;
    }
    case 'fallocate': {
      const { punch, offset: from, length } = body.value;
      return punch ? [{ type: 'punch', version, from, to: from + length }] : [];
    }
    case 'copyRange':
      return undefined;
    case 'link':
    case 'unlink':
    case 'removeDir':
    case 'rename':
    case 'setXattr':
    case 'removeXattr':
    case 'setLock':
    case 'cancelLock':
      return [];
  }
}

/** Whether sorted extents have every byte of a file of this size. */
function coversAll(extents: readonly Extent[], size: number): boolean {
  let end = 0;
  for (const { offset, length } of extents) {
    if (offset !== end) return false;
    end += length;
  }
  return end === size;
}
