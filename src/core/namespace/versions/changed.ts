import { momentAfter } from '../history/moments.ts';
import { View } from '../history/view.ts';
import { journalRows } from '../journal/read.ts';
import { hasUnlistedNames } from '../names.ts';
import { findAttrs } from '../read.ts';
import type { Reader } from './reader.ts';

/** With more, a comparison of the two trees is about as fast. */
const DIRECTORIES_MAX = 50_000;
const EVENTS_MAX = 2_000_000;
const INODES_PER_READ = 256;

/**
 * The directories of the moment `from` below which something was changed before `to`. All others
 * are the same at both. Undefined if the journal cannot tell, or if there are very many.
 *
 * Take a change below a directory of `to`. On the way down to it, the first changed directory had
 * its place at `from` already. So the ancestors at `from` are enough.
 */
export async function changedDirectories(
  reader: Reader,
  from: number,
  to: number,
): Promise<number[] | undefined> {
  const { source, scopes, root } = reader;
  const isComplete = async (): Promise<boolean> => ((await momentAfter(source, 0))?.index ?? to) <= from;
  const changed = (await isComplete()) ? await directoriesOfEvents(reader, from, to) : undefined;
  if (changed === undefined) return undefined;
  const view = new View(source, from);
  const found: number[] = [];
  for (const todo = [...changed]; todo.length > 0; await reader.pause()) {
    for (const attr of await findAttrs(view, todo.splice(-INODES_PER_READ))) {
      if (await scopes.hasInode({ moment: from, root }, attr, false)) found.push(attr.ino);
      if (!changed.has(attr.parent)) todo.push(attr.parent);
      changed.add(attr.parent);
    }
    if (changed.size > DIRECTORIES_MAX) return undefined;
  }
  // Rows may have been dropped meanwhile.
  return (await isComplete()) ? found : undefined;
}

async function directoriesOfEvents(
  reader: Reader,
  from: number,
  to: number,
): Promise<Set<number> | undefined> {
  const changed = new Set<number>();
  const linkedFiles = new Set<number>();
  let count = 0;
  for await (const { events } of journalRows(reader.source, from, to)) {
    for (const { ino: file, parent, fromParent, directories } of events) {
      if (parent === 0) linkedFiles.add(file);
      changed.add(parent).add(fromParent);
      for (const { ino } of directories) changed.add(ino);
    }
    count += events.length;
    if (changed.size > DIRECTORIES_MAX || count > EVENTS_MAX) return undefined;
    await reader.pause();
  }
  changed.delete(0);
  return (await areAllNamesListed(reader, [...linkedFiles], to)) ? changed : undefined;
}

/**
 * An event has only the directories that the row of its file lists, and even a short list may lack
 * some. A directory joins the list only by an event of its own. So the row at `to` tells.
 */
async function areAllNamesListed(reader: Reader, files: number[], to: number): Promise<boolean> {
  const view = new View(reader.source, to);
  for (; files.length > 0; await reader.pause()) {
    if ((await findAttrs(view, files.splice(-INODES_PER_READ))).some(hasUnlistedNames)) return false;
  }
  return true;
}
