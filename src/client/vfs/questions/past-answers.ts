import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import { isDirectory, isSymlink } from '../../../base/posix.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import { momentName } from '../../../core/namespace/history/moments.ts';
import type { Author } from '../../../gen/ringfs/v1/journal.ts';
import { type AskPasts, PastEntrance, type PastsPage } from '../../../gen/ringfs/v1/mount_questions.ts';
import { type Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import {
  type DeletedPage,
  PathEvent,
  type Removal,
  type VersionsPage,
} from '../../../gen/ringfs/v1/versions.ts';
import { MESSAGE_BYTES_MAX } from '../../../ports/mount-questions.ts';
import type { VersionService } from '../../../ports/versions.ts';
import type { Names, Sight, View } from './sight.ts';

/** The leader's answers about the past, without what the user could not see in `.snapshots`. */

/** The rest of an answer is for its cursor. */
const PAGE_BYTES_MAX = MESSAGE_BYTES_MAX - 512;
const ITEM_OVERHEAD_BYTES = 4;
/** Each item costs some requests to the leader, and the command may want only the first ones. */
const PAGE_ITEMS_MAX = 64;

export interface Asking {
  readonly sight: Sight;
  /** Its paths begin at the inode of the question. */
  readonly versions: VersionService;
  readonly names: Names;
  readonly uid: number;
  readonly signal: AbortSignal | undefined;
}

/** What lstat(2) would tell. The other directories of an inode may be closed to the user. */
export const shownAttr = (attr: Attr): Attr => ({ ...attr, parent: 0, names: undefined });

/** The name of a client has its mount point, which may be in the home of another user. */
const shownAuthor = (author: Author, uid: number): Author => ({
  ...author,
  session: 0,
  client: author.uid === uid || uid === 0 ? author.client : author.client.split(':')[0]!,
});

/** A cursor is made from the last item, because the leader's own may name a hidden one. */
async function pageOf<T>(
  items: AsyncIterable<T>,
  codec: { encode(item: T): { finish(): Uint8Array } },
): Promise<{ readonly items: T[]; readonly last: T | undefined }> {
  const page: T[] = [];
  let bytes = 0;
  for await (const item of items) {
    bytes += codec.encode(item).finish().length + ITEM_OVERHEAD_BYTES;
    if (bytes > PAGE_BYTES_MAX || page.length === PAGE_ITEMS_MAX) return { items: page, last: page.at(-1) };
    page.push(item);
  }
  return { items: page, last: undefined };
}

async function viewAt({ sight }: Asking, moment: number): Promise<View | undefined> {
  const view = moment === 0 ? undefined : await sight.at(momentName(moment));
  return view instanceof FsError ? undefined : view;
}

/** The directory that had the path, if the user may list it. */
async function listable({ sight }: Asking, view: View | undefined): Promise<Attr | undefined> {
  if (typeof view?.found !== 'object' || !isDirectory(view.found)) return undefined;
  return (await sight.may(view, view.found, R_OK | X_OK)) ? view.found : undefined;
}

function shown({ uid }: Asking, event: PathEvent): PathEvent {
  const { attr, author } = event;
  return { ...event, attr: attr && shownAttr(attr), author: author && shownAuthor(author, uid) };
}

/** Undefined unless the user has found the inode of the event in the view. */
async function confirmed(asking: Asking, view: View, event: PathEvent): Promise<PathEvent | undefined> {
  const { found } = view;
  const { attr } = event;
  if (found === 'gap') return shown(asking, { ...event, attr: undefined });
  if (found === undefined || found.ino !== attr?.ino) return undefined;
  const hidesTarget = isSymlink(attr) && !(await asking.sight.may(view, found, 0));
  return shown(asking, hidesTarget ? { ...event, attr: { ...attr, symlinkTarget: EMPTY_BYTES } } : event);
}

/** A moment may be dropped during a question. */
const ignoreDropped = unless('ESTALE');

export function visibleVersions(asking: Asking, before: number | undefined): AsyncIterable<PathEvent> {
  const { versions, names, signal } = asking;
  const check = async (event: PathEvent): Promise<PathEvent | undefined> => {
    // The user may search the present path.
    if (event.isCurrent) return shown(asking, event);
    const view = await viewAt(asking, event.moment);
    return view && (await confirmed(asking, view, event));
  };
  return checked(versions.versions(names, signal, before), check);
}

export async function versionsPage(asking: Asking, before: number | undefined): Promise<VersionsPage> {
  const { items, last } = await pageOf(visibleVersions(asking, before), PathEvent);
  return { events: items, next: last?.index };
}

export function visibleDeleted(asking: Asking, after: Uint8Array): AsyncIterable<PathEvent> {
  const { sight, versions, names, signal } = asking;
  const check = async (event: PathEvent): Promise<PathEvent | undefined> => {
    const view = await viewAt(asking, event.moment);
    const directory = await listable(asking, view);
    if (view === undefined || directory === undefined) return undefined;
    return await confirmed(
      asking,
      { ...view, found: await sight.entry(view.tree, directory, event.name) },
      event,
    );
  };
  return checked(versions.deleted(names, signal, after), check);
}

export async function deletedPage(asking: Asking, after: Uint8Array): Promise<DeletedPage> {
  const { items, last } = await pageOf(visibleDeleted(asking, after), PathEvent);
  return { events: items, next: last?.name };
}

async function* checked<T, U>(
  items: AsyncIterable<T>,
  check: (item: T) => Promise<U | undefined>,
): AsyncGenerator<U, void> {
  for await (const item of items) {
    const kept = await check(item).catch(ignoreDropped);
    if (kept !== undefined) yield kept;
  }
}

/** Only moments at which the user may list the directory. */
export async function removalOf(asking: Asking): Promise<Removal> {
  const removal = await asking.versions.beforeRemoval(asking.names, asking.signal);
  const ifListable = async (moment = 0): Promise<number | undefined> =>
    (await listable(asking, await viewAt(asking, moment))) && moment;
  if (removal === undefined || (await ifListable(removal.moment)) === undefined) return { moment: 0 };
  return {
    ...removal,
    next: await ifListable(removal.next),
    earlier: await ifListable(removal.earlier),
    former: await ifListable(removal.former),
    // The previous path of the directory may be closed.
    origin: undefined,
  };
}

/** With `name`, it throws EACCES and ENOENT. */
export async function pastsPage({ sight }: Asking, { name, after }: AskPasts): Promise<PastsPage> {
  const entranceOf = ({ snapshot: { name, moment, time, schedule }, top, depth }: View): PastEntrance => ({
    snapshot: { ...Snapshot.decode(EMPTY_BYTES), name, moment, time, schedule, root: top },
    depth,
  });
  if (name !== undefined) return { pasts: [entranceOf(await sight.enter(name))], end: true };
  const entrances = checked(sight.snapshots(after), async (view) => entranceOf(view));
  const { items, last } = await pageOf(entrances, PastEntrance);
  return { pasts: items, end: last === undefined };
}
