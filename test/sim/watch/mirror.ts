import { S_IFDIR } from '../../../src/base/posix.ts';
import { ChangeType, type PathChange } from '../../../src/gen/ringfs/v1/journal.ts';
import { text } from '../../support/namespace/namespace-ops.ts';
import { Violation } from '../harness/world.ts';
import { type Entry, isWithin, type Picture } from './picture.ts';

/** What is absent, a change has told to read again. */
interface Known extends Pick<Entry, 'ino' | 'type'>, Partial<Pick<Entry, 'content' | 'attributes'>> {
  /** A directory has come with its entries. */
  readonly unlisted?: boolean;
}

/**
 * The tree of a program that reads only what changes tell it to. It refuses a change that does not
 * fit, as a file system would.
 */
export class Mirror {
  #known: Map<string, Known>;

  constructor(picture: ReadonlyMap<string, Known>) {
    this.#known = new Map(picture);
  }

  copy(): Mirror {
    return new Mirror(this.#known);
  }

  apply(change: PathChange): void {
    const { type, ino, fileType, withEntries } = change;
    const [path, from] = [text(change.path), text(change.from)];
    const check = (holds: boolean, where: string): void => {
      if (!holds && !this.#isUnlisted(where)) {
        throw new Violation('event', `change ${type} of inode ${ino} does not fit at "${where}"`);
      }
    };
    const known = this.#known.get(path);
    const hasParent = path === '' || this.#known.get(path.replace(/\/[^/]*$/, ''))?.type === S_IFDIR;
    const fresh: Known = { ino, type: fileType };
    if (type === ChangeType.CREATE) {
      check(known === undefined && hasParent, path);
      this.#put(path, [['', { ...fresh, unlisted: withEntries }]]);
    } else if (type === ChangeType.REMOVE) {
      // The check comes first, because the entry itself may be the mark of an unlisted one.
      const entries = [...this.#known.keys()].filter((other) => isWithin(other, path));
      check(known?.ino === ino && (withEntries || entries.length === 1), path);
      this.#take(path);
    } else if (type === ChangeType.RENAME || type === ChangeType.EXCHANGE) {
      check(this.#known.get(from)?.ino === ino, from);
      check(hasParent && (type === ChangeType.RENAME || known !== undefined), path);
      const [moved, other] = [this.#take(from), this.#take(path)];
      this.#put(path, moved.length > 0 ? moved : [['', { ...fresh, unlisted: true }]]);
      if (type === ChangeType.RENAME) check(other.length <= 1, path);
      else this.#put(from, other.length > 0 ? other : [['', { ino: 0, type: S_IFDIR, unlisted: true }]]);
    } else if (type === ChangeType.MODIFY) {
      check(known !== undefined && fileType !== S_IFDIR, path);
      this.#put(path, [['', fresh]]);
    } else {
      check(known?.ino === ino, path);
      const { attributes: _, ...rest } = known ?? fresh;
      this.#put(path, [['', rest]]);
    }
  }

  /** Reads from `truth` what changes have told to read. All the rest must be equal already. */
  settle(truth: Picture, when: string): void {
    for (const path of new Set([...truth.keys(), ...this.#known.keys()])) {
      const [known, entry] = [this.#known.get(path), truth.get(path)];
      if (this.#isUnlisted(path)) continue;
      const isEqual =
        known !== undefined &&
        entry !== undefined &&
        (known.ino === 0 || (known.ino === entry.ino && known.type === entry.type)) &&
        (known.content ?? entry.content) === entry.content &&
        (known.attributes ?? entry.attributes) === entry.attributes;
      if (isEqual) continue;
      throw new Violation(
        'view',
        `"${path}" is ${JSON.stringify(entry)} ${when}, not ${JSON.stringify(known)}`,
      );
    }
    this.#known = new Map(truth);
  }

  /** Inode 0 is an entry that an exchange has brought out of an unlisted directory. */
  #isUnlisted(path: string): boolean {
    return [...this.#known].some(
      ([top, { unlisted, ino }]) => unlisted === true && isWithin(path, top) && (path !== top || ino === 0),
    );
  }

  #take(top: string): [string, Known][] {
    const taken = [...this.#known].filter(([path]) => isWithin(path, top));
    for (const [path] of taken) this.#known.delete(path);
    return taken.map(([path, known]) => [path.slice(top.length), known]);
  }

  #put(top: string, entries: readonly (readonly [string, Known])[]): void {
    if (this.#isUnlisted(top) && !this.#known.has(top)) return;
    for (const [path, known] of entries) this.#known.set(top + path, known);
  }
}
