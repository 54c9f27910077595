import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { OpenFile } from '../../../client/files/open-file.ts';
import type { Work } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { GatewayContext } from '../../http/context.ts';
import { downloadOf } from '../../http/places.ts';
import { type Algorithm, base64Digest, newChecksum } from '../request/checksums.ts';

/** The part of a request that reading needs. */
export interface Reading extends Work {
  readonly context: { readonly gateway: GatewayContext };
}

/**
 * Reads [start, end) of a file for its checksum. That counts as a download. Undefined if the
 * content is no longer that of `attr`. Throws BUSY.
 */
export async function readChecksum(
  { tree, ctx, context }: Reading,
  attr: Attr,
  algorithm: Algorithm,
  { start, end } = { start: 0, end: attr.size },
): Promise<string | undefined> {
  using _slot = await context.gateway.place(downloadOf(end - start), ctx.signal);
  await using file = await OpenFile.open(tree, ctx, attr.ino as Ino);
  const isSame = async (): Promise<boolean> => (await file.attributes()).dataVersion === attr.dataVersion;
  const checksum = newChecksum(algorithm);
  try {
    for await (const data of file.stream(start, end)) checksum.update(data);
  } catch (thrown) {
    if (await isSame()) throw thrown;
  }
  return (await isSame()) ? await base64Digest(checksum) : undefined;
}

/** For the result of `readChecksum` where a change is an error. Clients repeat the request. */
export function changedMeanwhile(): never {
  throw new FsError('EAGAIN', 'the source was changed while it was read');
}
