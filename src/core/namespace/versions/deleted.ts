import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import type { DeletedPage, PathEvent } from '../../../gen/ringfs/v1/versions.ts';
import { copyKey, liveKeyOf, pastBound } from '../history/keys.ts';
import { dentryKey, dentryRange, nameOfKey } from '../keys.ts';
import { DENTRY } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { END, type PathSpan, spansOf, valuesOf } from './path-spans.ts';
import { endOf, type Reader, readableBefore } from './reader.ts';

/** Names that one page looks at. */
const PAGE_NAMES = 64;

/** The names that the last directory with a path has lost while it had that path. */
export async function listDeleted(
  reader: Reader,
  names: readonly Uint8Array[],
  after: Uint8Array,
): Promise<DeletedPage> {
  const events: PathEvent[] = [];
  for await (const directory of spansOf(reader.source, reader.root, names)) {
    if (directory.type !== S_IFDIR) break;
    let name: Uint8Array | undefined = after;
    for (let count = 0; count < PAGE_NAMES && name !== undefined; count++) {
      name = await nextCopiedName(reader.source, directory.ino, name);
      const event = name && (await endOfName(reader, directory, name));
      if (event !== undefined) events.push(event);
    }
    return { events, next: name };
  }
  return { events, next: undefined };
}

async function nextCopiedName(
  source: RowSource,
  directory: number,
  after: Uint8Array,
): Promise<Uint8Array | undefined> {
  const all = dentryRange(directory, EMPTY_BYTES);
  const gte = after.length === 0 ? pastBound(all.gte) : copyKey(dentryKey(directory, after), END);
  for await (const [key] of source.scan({ gte, lt: pastBound(all.lt), limit: 1 })) {
    return nameOfKey(liveKeyOf(key));
  }
  return undefined;
}

async function endOfName(
  reader: Reader,
  directory: PathSpan,
  name: Uint8Array,
): Promise<PathEvent | undefined> {
  for await (const { value, ...period } of valuesOf(
    reader.source,
    dentryKey(directory.ino, name),
    directory,
  )) {
    const last = period.died === directory.died ? undefined : await readableBefore(reader, period.died);
    if (last === undefined || last.index < period.born) return undefined;
    return { ...(await endOf(reader, { ...DENTRY.decode(value), ...period }, last)), name };
  }
  return undefined;
}
