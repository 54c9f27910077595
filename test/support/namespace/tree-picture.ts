import { EMPTY_BYTES, toHex } from '../../../src/base/bytes.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import * as read from '../../../src/core/namespace/read.ts';
import type { RowSource } from '../../../src/core/namespace/types.ts';
import { Attr, Chunk } from '../../../src/gen/ringfs/v1/namespace.ts';
import { text } from './namespace-ops.ts';

/** Everything that a client can read of a tree. */
export interface TreePicture {
  /** One line for each path, with the attributes, the layout and the extended attributes. */
  readonly lines: string[];
  readonly blocks: Uint8Array[];
}

/** `pageEntries`: the size of the pages in which directories are listed. */
export async function treePicture(source: RowSource, root: number, pageEntries = 2): Promise<TreePicture> {
  const picture: TreePicture = { lines: [], blocks: [] };
  async function add(path: string, attr: Attr): Promise<void> {
    const { ino } = attr;
    const { names, values } = await read.listxattr(source, ino);
    const { chunks } = await read.nextChunks(source, ino, 0, 100);
    const byIndex = (await read.getChunks(source, ino, 0, 2)).chunks;
    const rows = [Attr.encode(attr), ...[...chunks, ...byIndex].map((chunk) => Chunk.encode(chunk))];
    picture.lines.push(
      [path, ...[...rows.map((row) => row.finish()), ...names, ...values].map(toHex)].join(' '),
    );
    for (const { blockId } of chunks.flatMap(({ extents }) => extents)) {
      if (blockId.length > 0) picture.blocks.push(blockId);
    }
    for (let [after, end] = [EMPTY_BYTES, !isDirectory(attr)]; !end; ) {
      const page = await read.readdir(source, ino, after, pageEntries, true);
      for (const { name, attr: listed } of page.entries) {
        const found = (await read.lookup(source, ino, name)).attr;
        if (found === undefined || found.version !== listed?.version) {
          throw new Error(`${path}/${text(name)} is listed wrongly`);
        }
        await add(`${path}/${text(name)}`, found);
      }
      [after, end] = [page.entries.at(-1)?.name ?? after, page.end];
    }
  }
  await add('', await read.getattr(source, root));
  return picture;
}
