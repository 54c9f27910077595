import { defined } from '../../../base/assert.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { EventKind, type JournalEvent } from '../../../gen/ringfs/v1/journal.ts';
import type { NamesIn } from '../../../gen/ringfs/v1/namespace.ts';
import { View } from '../history/view.ts';
import { dentryKey } from '../keys.ts';
import { findAttrs } from '../read.ts';
import { DENTRY } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { type NameHints, NameSearch } from './name-search.ts';
import { type ClientName, clientOf, type IndexedRow } from './read.ts';

export interface Place {
  readonly parent: number;
  readonly name: Uint8Array;
}

/** What a name leads to. */
export interface Node {
  readonly ino: number;
  readonly type: number;
}

export interface SpanEvent {
  readonly event: JournalEvent;
  readonly row: IndexedRow;
  /** The events of the row up to this one, which is included. */
  readonly count: number;
}

export const isAt = (place: Place, parent: number, name: Uint8Array): boolean =>
  place.parent === parent && equalBytes(place.name, name);

export const isOfNames = ({ kind }: JournalEvent): boolean => kind <= EventKind.EXCHANGE;

export const sourceOf = ({ fromParent, fromName }: JournalEvent): Place => ({
  parent: fromParent,
  name: fromName,
});

export const replacedBy = ({ replaced, replacedType }: JournalEvent): Node | undefined =>
  replaced === 0 ? undefined : { ino: replaced, type: replacedType };

/** The name that an event takes from an inode, and the one that it gives. */
function namesChanged(event: JournalEvent, ino: number): { readonly lost?: Place; readonly got?: Place } {
  const { kind } = event;
  if (event.ino !== ino) return { lost: event, ...(kind === EventKind.EXCHANGE && { got: sourceOf(event) }) };
  if (kind === EventKind.REMOVE) return { lost: event };
  return { got: event, ...(kind !== EventKind.ADD && { lost: sourceOf(event) }) };
}

/**
 * The events that follow a moment, and the names in the tree before each of them. A name is that of
 * the view of the moment, unless an earlier event has changed it. `at` is a place in `events`.
 *
 * A span never changes, so all readers share it. Its answers hold if its moment still exists after
 * them.
 */
export class Span {
  readonly events: SpanEvent[] = [];
  readonly #source: RowSource;
  readonly #view: View;
  readonly #hints: NameHints;
  /** For each inode, the events that change its names. */
  readonly #namings = new Map<number, number[]>();
  /** Files with an event of their content or attributes. */
  readonly #files = new Set<number>();
  readonly #searches = new Map<number, NameSearch>();
  readonly #parents = new Map<number, Promise<number>>();
  readonly #names = new Map<number, Promise<Uint8Array>>();
  readonly #clients = new Map<number, Promise<ClientName | undefined>>();

  constructor(source: RowSource, hints: NameHints, moment: number) {
    this.#source = source;
    this.#view = new View(source, moment);
    this.#hints = hints;
  }

  /** All rows are added before the first question. */
  add(row: IndexedRow): void {
    for (const [i, event] of row.events.entries()) {
      const at = this.events.push({ event, row, count: i + 1 }) - 1;
      if (!isOfNames(event)) {
        this.#files.add(event.ino);
        continue;
      }
      for (const ino of event.replaced === 0 ? [event.ino] : [event.ino, event.replaced]) {
        if (this.#namings.get(ino)?.push(at) === undefined) this.#namings.set(ino, [at]);
      }
      if (event.kind !== EventKind.REMOVE) this.#hints.note(event.ino, event.name);
    }
  }

  clientOf(session: number): Promise<ClientName | undefined> {
    return remembered(this.#clients, session, () => clientOf(this.#source, session));
  }

  /** 0 if the directory does not exist. The root is its own parent. */
  async parentOf(directory: number, at: number): Promise<number> {
    const place = this.#placeByEvents(directory, at);
    if (place !== 'unchanged') return place?.parent ?? 0;
    return await remembered(this.#parents, directory, async () => {
      const [attr] = await findAttrs(this.#view, [directory]);
      return attr === undefined || attr.nlink === 0 ? 0 : attr.parent;
    });
  }

  /** Of a directory that exists, and is not the root. */
  async nameOf(directory: number, at: number): Promise<Uint8Array> {
    const place = this.#placeByEvents(directory, at);
    if (place !== 'unchanged') return defined(place, 'the place of a directory').name;
    return await remembered(this.#names, directory, async () => {
      const parent = await this.parentOf(directory, at);
      const search = new NameSearch(this.#view, this.#hints, parent, (ino) => ino === directory);
      return defined((await search.namesOf(directory, 1))[0], 'the name of a directory');
    });
  }

  /** The names that the file of the event `at` has in one of its directories. */
  async namesOf(ino: number, { ino: directory, count }: NamesIn, at: number): Promise<Uint8Array[]> {
    const got: Uint8Array[] = [];
    const lost: Uint8Array[] = [];
    for (const earlier of this.#namings.get(ino) ?? []) {
      if (earlier >= at) break;
      const changed = namesChanged(this.events[earlier]!.event, ino);
      if (changed.lost?.parent === directory) {
        const { name } = changed.lost;
        const known = got.findIndex((other) => equalBytes(other, name));
        if (known < 0) lost.push(name);
        else got.splice(known, 1);
      }
      if (changed.got?.parent === directory) got.push(changed.got.name);
    }
    if (got.length >= count) return got;
    const search = remembered(
      this.#searches,
      directory,
      () => new NameSearch(this.#view, this.#hints, directory, (file) => this.#files.has(file)),
    );
    const old = await search.namesOf(ino, count - got.length + lost.length);
    return [...old.filter((name) => !lost.some((other) => equalBytes(other, name))), ...got];
  }

  async lookup(place: Place, at: number): Promise<Node | undefined> {
    for (let earlier = at - 1; earlier >= 0; earlier--) {
      const { event } = this.events[earlier]!;
      if (isAt(place, event.parent, event.name)) return event.kind === EventKind.REMOVE ? undefined : event;
      if (!isAt(place, event.fromParent, event.fromName)) continue;
      return event.kind === EventKind.EXCHANGE ? replacedBy(event) : undefined;
    }
    const entry = await this.#view.get(dentryKey(place.parent, place.name));
    return entry && DENTRY.decode(entry);
  }

  /** A directory has one name. So the last event before `at` tells it, or else the next one. */
  #placeByEvents(directory: number, at: number): Place | undefined | 'unchanged' {
    const namings = this.#namings.get(directory);
    if (namings === undefined) return 'unchanged';
    const last = namings.findLast((earlier) => earlier < at);
    const { lost, got } = namesChanged(this.events[last ?? namings[0]!]!.event, directory);
    return last === undefined ? lost : got;
  }
}

function remembered<T>(known: Map<number, T>, key: number, make: () => T): T {
  const value = known.get(key) ?? make();
  known.set(key, value);
  return value;
}
