import { toHex } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { EventKind, type JournalEvent, type JournalRow } from '../../../gen/ringfs/v1/journal.ts';
import { momentAfter } from '../history/moments.ts';
import { readHistory } from '../history/read.ts';
import { clientOf } from '../journal/read.ts';
import { numberOfKey, TABLE, tableRange } from '../keys.ts';
import { AUTHOR, JOURNAL } from '../rows.ts';
import type { CheckContext } from './finding.ts';

/** Sessions that were found, so that each is looked up about once. */
const SESSIONS_REMEMBERED_MAX = 4_096;

/** Checks the rows of the journal, the names of their sessions, and the total. */
export async function checkJournal({ source, onFinding }: CheckContext): Promise<void> {
  const sessions = new LruMap<number, true>(SESSIONS_REMEMBERED_MAX);
  // Older rows only wait for their deletion.
  const horizon = (await momentAfter(source, 0).catch(() => undefined))?.index ?? Number.POSITIVE_INFINITY;
  const checkRow = async (index: number, { session, events }: JournalRow): Promise<void> => {
    const report = (detail: string): void =>
      onFinding({ check: 'journal', detail: `the journal row ${index} ${detail}` });
    if (events.length === 0 || !events.every(isComplete)) report('has no event, or an incomplete one');
    if (index < horizon || sessions.get(session) === true) return;
    sessions.set(session, true);
    if ((await clientOf(source, session)) === undefined) report(`lacks the name of its session ${session}`);
  };
  let bytes = 0;
  for (const table of [TABLE.journal, TABLE.author]) {
    for await (const [key, value] of source.scan(tableRange(table))) {
      bytes += key.length + value.length;
      try {
        if (table === TABLE.author) AUTHOR.decode(value);
        else await checkRow(numberOfKey(key), JOURNAL.decode(value));
      } catch (error) {
        const why = error instanceof Error ? error.message : String(error);
        onFinding({ check: 'unreadable-row', detail: `row ${toHex(key)} cannot be checked: ${why}` });
      }
    }
  }
  const { journalBytes = 0 } = await readHistory(source);
  if (journalBytes === bytes) return;
  onFinding({
    check: 'counters',
    detail: `the total journalBytes is ${journalBytes}, the rows come to ${bytes}`,
  });
}

function isComplete({ kind, ino, parent, name, fromParent, fromName, replaced }: JournalEvent): boolean {
  const hasName = parent !== 0 && name.length > 0;
  const hasSource = fromParent !== 0 && fromName.length > 0;
  if (ino === 0) return false;
  if (kind === EventKind.ADD || kind === EventKind.REMOVE) return hasName;
  if (kind === EventKind.MOVE) return hasName && hasSource;
  if (kind === EventKind.EXCHANGE) return hasName && hasSource && replaced !== 0;
  return kind === EventKind.CONTENT || kind === EventKind.ATTRIBUTES;
}
