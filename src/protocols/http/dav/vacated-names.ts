import { toBinary, totalLength } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { unchecked } from '../../../client/files/person/as-person.ts';
import { rightsOfTree } from '../../../client/files/person/tree-rights.ts';
import { type Traits, traitsOf } from '../../../client/files/traits.ts';
import type { Work } from '../../../client/files/tree.ts';
import { W_OK } from '../../../core/access/permission.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Entry } from '../../../ports/file-system.ts';
import { DAV_SAVE_SECONDS_MAX, DAV_VACATED_BYTES_MAX } from './limits.ts';

interface Vacated {
  readonly traits: Traits;
  readonly atMs: number;
}

/** The memory of an entry, apart from its extended attributes. */
const ENTRY_BYTES = 1024;

/**
 * The traits of files that have just lost their names. Office saves in steps: it writes a temporary
 * file, moves the document away or deletes it, and then gives the temporary file its name.
 */
export class VacatedNames {
  readonly #clock: Clock;
  readonly #names = new LruMap<string, Vacated>(
    DAV_VACATED_BYTES_MAX,
    ({ traits: { accessList, xattrs } }) =>
      ENTRY_BYTES +
      (accessList?.length ?? 0) +
      totalLength(xattrs.flatMap(({ name, value }) => [name, value])),
  );

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(login: string, entry: Entry, traits: Traits | undefined): void {
    if (traits === undefined) this.#names.delete(nameKey(login, entry));
    else this.#names.set(nameKey(login, entry), { traits, atMs: this.#clock.nowMs() });
  }

  /** The traits of the file that this person has just taken the name from. */
  recall(login: string, entry: Entry): Traits | undefined {
    const found = this.#names.peek(nameKey(login, entry));
    const isRecent = found !== undefined && this.#clock.nowMs() - found.atMs <= DAV_SAVE_SECONDS_MAX * 1000;
    return isRecent ? found.traits : undefined;
  }
}

const nameKey = (login: string, { parent, name }: Entry): string => `${login}/${parent}/${toBinary(name)}`;

/** The traits that a save in steps keeps. Undefined if the person may not write the file. */
export async function traitsOfDocument({ tree, ctx }: Work, attr: Attr): Promise<Traits | undefined> {
  if ((await rightsOfTree(tree, ctx.signal)?.permits(attr, W_OK)) === false) return undefined;
  return await traitsOf({ tree: unchecked(tree), ctx }, attr);
}
