import { equalBytes } from '../../../base/bytes.ts';
import type { Extent } from '../../../gen/ringfs/v1/namespace.ts';
import { storedLength } from '../../namespace/extents.ts';
import { blockKey } from '../../namespace/keys.ts';
import { getFileStarts } from '../../namespace/read.ts';
import { BLOCK } from '../../namespace/rows.ts';
import type { RowSource } from '../../namespace/types.ts';
import type { KeyRights } from './key-rights.ts';

/** Whether each byte of a pack is present content of a file that the key may read. */
export async function mayReadPack(key: KeyRights, source: RowSource, id: Uint8Array): Promise<boolean> {
  const bytes = await source.get(blockKey(id));
  const { pack, length = 0 } = bytes === undefined ? {} : BLOCK.decode(bytes);
  if (pack === undefined || pack.usedBytes < length) return false;
  const parts: Extent[] = [];
  for (const { attr, chunk } of await getFileStarts(source, pack.inos)) {
    if (chunk === undefined || !(await key.mayRead(attr!))) continue;
    parts.push(...chunk.extents.filter(({ blockId }) => equalBytes(blockId, id)));
  }
  let end = 0;
  for (const part of parts.sort((a, b) => a.blockOffset - b.blockOffset)) {
    if (part.blockOffset <= end) end = Math.max(end, part.blockOffset + storedLength(part));
  }
  return end >= length;
}
