import { EMPTY_BYTES, equalBytes, toBinary } from '../../../base/bytes.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import { EventKind, type JournalEvent } from '../../../gen/ringfs/v1/journal.ts';
import type { Dentry, EntryEdit } from '../../../gen/ringfs/v1/namespace.ts';

const NO_DIRECTORIES: JournalEvent['directories'] = [];

/** An event without a name. */
export const newEvent = (kind: EventKind, ino: number, type: number, uid?: number): JournalEvent => ({
  kind,
  ino,
  type,
  parent: 0,
  name: EMPTY_BYTES,
  fromParent: 0,
  fromName: EMPTY_BYTES,
  replaced: 0,
  replacedType: 0,
  directories: NO_DIRECTORIES,
  uid,
});

/**
 * The events for the entry edits of one change. Two edits that follow each other can be one event,
 * whichever operations have made them.
 */
export function entryEvents(edits: readonly EntryEdit[], uid: number | undefined): JournalEvent[] {
  const events: JournalEvent[] = [];
  const add = (
    kind: EventKind,
    at: EntryEdit,
    subject: Dentry,
    replaced?: Dentry,
    from?: EntryEdit,
  ): void => {
    const event = newEvent(kind, subject.ino, subject.type, uid);
    event.parent = at.parent;
    event.name = at.name;
    event.fromParent = from?.parent ?? 0;
    event.fromName = from?.name ?? EMPTY_BYTES;
    event.replaced = replaced?.ino ?? 0;
    event.replacedType = replaced?.type ?? 0;
    events.push(event);
  };
  for (let at = 0; at < edits.length; at++) {
    const edit = edits[at]!;
    const next = edits[at + 1];
    const { before, after } = edit;
    if (before !== undefined && after === undefined && next?.after !== undefined && isSameName(edit, next)) {
      if (before.ino !== next.after.ino) add(EventKind.ADD, next, next.after, before);
      at++;
    } else if (
      before !== undefined &&
      next?.after?.ino === before.ino &&
      isOneEvent(edit, next, edits[at + 2])
    ) {
      add(after === undefined ? EventKind.MOVE : EventKind.EXCHANGE, next, before, next.before, edit);
      at++;
    } else if (after !== undefined) add(EventKind.ADD, edit, after, before);
    else if (before !== undefined) add(EventKind.REMOVE, edit, before);
  }
  return events;
}

/** The ADD events whose name a later event removes or replaces, also after a move. */
export function undoneAdds(events: readonly JournalEvent[]): ReadonlySet<JournalEvent> | undefined {
  const takesName = ({ kind, replaced }: JournalEvent): boolean =>
    kind === EventKind.REMOVE || replaced !== 0;
  const first = events.findIndex(({ kind }) => kind === EventKind.ADD);
  if (first < 0 || events.findLastIndex(takesName) <= first) return undefined;
  const undone = new Set<JournalEvent>();
  const adds = new Map<string, JournalEvent | undefined>();
  for (const event of events) {
    const [to, from] = [
      `${event.parent}/${toBinary(event.name)}`,
      `${event.fromParent}/${toBinary(event.fromName)}`,
    ];
    const old = adds.get(to);
    adds.set(to, event.kind === EventKind.ADD ? event : adds.get(from));
    if (event.kind === EventKind.EXCHANGE) adds.set(from, old);
    else {
      adds.delete(from);
      if (old !== undefined) undone.add(old);
    }
  }
  return undone;
}

const isSameName = (a: EntryEdit, b: EntryEdit): boolean =>
  a.parent === b.parent && equalBytes(a.name, b.name);

/**
 * The first name is left empty, or gets what the second one had. A directory that gets a name in
 * the third edit was not replaced: the second edit is then the first half of an exchange.
 */
function isOneEvent({ after }: EntryEdit, { before }: EntryEdit, third: EntryEdit | undefined): boolean {
  if (after !== undefined) return after.ino === before?.ino;
  return before?.type !== S_IFDIR || third?.after?.ino !== before.ino;
}
