import { INLINE_BYTES_PER_REPLY_MAX, NEXT_FILES_MAX } from '../../../base/limits.ts';
import { INLINE_BYTES_PER_CHUNK_MAX } from '../../../core/namespace/limits.ts';

export interface SizedFile {
  readonly ino: number;
  readonly bytes: number;
}

/** Divides files into groups whose first chunk rows fit into one answer. */
export function layoutGroups(files: readonly SizedFile[]): number[][] {
  const groups: number[][] = [];
  let group: number[] = [];
  let inlineBytes = 0;
  for (const { ino, bytes } of files) {
    const most = Math.min(bytes, INLINE_BYTES_PER_CHUNK_MAX);
    if (
      groups.length === 0 ||
      group.length === NEXT_FILES_MAX ||
      inlineBytes + most > INLINE_BYTES_PER_REPLY_MAX
    ) {
      group = [];
      groups.push(group);
      inlineBytes = 0;
    }
    group.push(ino);
    inlineBytes += most;
  }
  return groups;
}
