import { concatBytes, toBinary } from '../../../base/bytes.ts';
import { asFsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { utcText } from '../../../base/instant.ts';
import { NAME_BYTES_MAX } from '../../../base/limits.ts';
import type { Entry } from '../../../ports/file-system.ts';
import type { RestoreTarget } from '../../tree/restore/restore.ts';
import type { HistoryComponents } from './components.ts';
import { attrIn, type Names, presentOf } from './past.ts';

/** Finds the place for the file or tree that a restore replaces. */

/** Such as `.txt` and `.tar.gz`, behind at least one other character. */
const EXTENSION = /(?<=.)(?:\.tar)?\.[A-Za-z0-9]{1,12}$/s;

/**
 * `NAME.replaced-TIME`, with a number if that is taken. With `keepExtension`, the extension of the
 * name moves to the end.
 */
export async function asideName(
  { present }: { readonly present: Pick<HistoryComponents['present'], 'now' | 'lookup'> },
  { parent, name }: Entry,
  signal: AbortSignal | undefined,
  keepExtension = false,
): Promise<Uint8Array> {
  const extension = (keepExtension && EXTENSION.exec(toBinary(name))?.[0]) || '';
  const stem = name.subarray(0, name.length - extension.length);
  const time = utcText(present.now()).replaceAll(':', '.');
  for (let count = 1; ; count++) {
    const suffix = new TextEncoder().encode(`.replaced-${time}${count === 1 ? '' : `-${count}`}${extension}`);
    const aside = concatBytes([wholeCharacters(stem, NAME_BYTES_MAX - suffix.length), suffix]);
    if ((await present.lookup(parent, aside, signal)) === undefined) return aside;
  }
}

/**
 * Runs `copy`, which gets the later path of the replaced entry. If a quota has no room for both
 * trees, it runs again with a place above that quota, as far up as the caller may write.
 */
export async function whereBothFit<T>(
  c: HistoryComponents,
  { path, target }: { readonly path: Names; readonly target: RestoreTarget },
  signal: AbortSignal | undefined,
  copy: (target: RestoreTarget, replaced: Names | undefined) => Promise<T>,
): Promise<T> {
  if (target.aside === undefined) return await copy(target, undefined);
  const further = placesAboveQuotas(c, path, target, signal);
  for (let place: Place = [target, [...path.slice(0, -1), target.aside]]; ; ) {
    try {
      return await copy(...place);
    } catch (error) {
      const next = asFsError(error).code === 'EDQUOT' ? await further.next() : undefined;
      if (next === undefined || next.done === true) throw error;
      place = next.value;
    }
  }
}

type Place = readonly [target: RestoreTarget, replaced: Names];

/** Nearest first. */
async function* placesAboveQuotas(
  c: HistoryComponents,
  path: Names,
  target: RestoreTarget,
  signal: AbortSignal | undefined,
): AsyncGenerator<Place, void> {
  const quotas = (await c.present.settings?.roomsOver(target.parent, signal)) ?? [];
  let below: number = target.parent;
  for (let depth = path.length - 2; depth >= 0; depth--) {
    const above = path.slice(0, depth);
    const outside = (await attrIn(presentOf(c), above, signal, true))?.ino as Ino | undefined;
    if (outside === undefined) return;
    if (quotas.some(({ ino }) => ino === below)) {
      const aside = await asideName(c, { parent: outside, name: target.name }, signal);
      yield [{ ...target, aside, outside }, [...above, aside, target.name]];
    }
    below = outside;
  }
}

/** At most so many bytes of a name. A character of UTF-8 is not cut. */
function wholeCharacters(name: Uint8Array, bytesMax: number): Uint8Array {
  let end = Math.min(name.length, bytesMax);
  while (end > 0 && ((name[end] ?? 0) & 0xc0) === 0x80) end--;
  return name.subarray(0, end);
}
