import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import type { FileHandle, FileSystem, OpContext } from '../../../ports/file-system.ts';
import { withoutCall } from '../../state/calls.ts';
import { DurableMap } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import { PAST_BASE, type PastNumbers } from './past-numbers.ts';
import type { PastPlaces, Place } from './past-places.ts';

/** Open `.snapshots` directories, each with its list. */
const OPEN_LISTS_MAX = 1_024;

/** The file system of an open file or directory, and its inode and handle there. */
export interface Opened {
  readonly place: Place;
  readonly files: FileSystem;
  readonly ino: Ino;
  readonly handle: FileHandle;
}

interface OpenInode extends Omit<Opened, 'handle'> {
  /** Undefined: it is inherited, and not open in this worker yet. */
  handle: FileHandle | undefined;
  /** The file system knows the cookies up to this one. */
  listedTo: number;
}

/** The open files and directories of the past. Every method throws FsError. */
export class PastHandles {
  readonly #numbers: PastNumbers<Place>;
  readonly #places: PastPlaces;
  readonly #records: DurableMap<'PAST_HANDLE'>;
  /** All but the lists. */
  readonly #inodes = new Map<FileHandle, OpenInode>();
  /** Inherited handles, by the call that has opened them. */
  readonly #byCall = new Map<number | undefined, FileHandle>();
  #last: FileHandle;

  /** The places must be restored. */
  constructor(numbers: PastNumbers<Place>, places: PastPlaces, intents: IntentLog | undefined) {
    this.#numbers = numbers;
    this.#places = places;
    this.#last = PAST_BASE + (intents?.nextId ?? 0);
    this.#records = new DurableMap(intents, 'PAST_HANDLE', 'handle');
    for (const { handle, node, call } of this.#records.values()) {
      this.#enter(handle, node as Ino, undefined);
      if (call !== undefined) this.#byCall.set(call, handle);
    }
  }

  /** The handle that an earlier run of this request has opened. */
  openedBy({ call }: OpContext): FileHandle | undefined {
    return this.#byCall.get(call?.number);
  }

  /** `own` is the handle in the snapshot's file system. A directory has no `flags`. */
  add({ call }: OpContext, node: Ino, own: FileHandle, flags?: number): FileHandle {
    this.#records.set(++this.#last, { node, flags, call: call?.number });
    this.#enter(this.#last, node, own);
    return this.#last;
  }

  addList({ call }: OpContext, node: Ino, names: readonly string[]): FileHandle {
    if (this.#records.size - this.#inodes.size >= OPEN_LISTS_MAX) {
      throw new FsError('ENFILE', 'too many lists of snapshots are open');
    }
    this.#records.set(++this.#last, { node, names: ['.', '..', ...names], call: call?.number });
    return this.#last;
  }

  /** Undefined unless the handle is that of a `.snapshots`. */
  listOf(handle: FileHandle): readonly string[] | undefined {
    return this.#inodes.has(handle) ? undefined : this.#records.get(handle)?.names;
  }

  /** A listing may go on at `cookie`. The past does not change, so its cookies are the same. */
  async opened(ctx: OpContext, handle: FileHandle, cookie = 0): Promise<Opened> {
    const open = this.#inodes.get(handle);
    if (open === undefined) throw new FsError('EBADF');
    const { place, files, ino } = open;
    const own = open.handle ?? (await reopen(withoutCall(ctx), open, this.#records.get(handle)?.flags));
    while (open.listedTo < cookie) {
      const entries = await files.readdir(ctx, ino, own, open.listedTo, READDIR_ENTRIES_MAX, false);
      open.listedTo = entries.at(-1)?.cookie ?? Number.POSITIVE_INFINITY;
    }
    return { place, files, ino, handle: own };
  }

  async release(handle: FileHandle): Promise<void> {
    const [record, open] = [this.#records.get(handle), this.#inodes.get(handle)];
    if (record === undefined) throw new FsError('EBADF');
    this.#records.delete(handle);
    this.#inodes.delete(handle);
    if (open === undefined) return;
    this.#places.countHandle(open.place, -1);
    if (open.handle !== undefined) await close(open, open.handle, record.flags);
  }

  #enter(handle: FileHandle, node: Ino, own: FileHandle | undefined): void {
    const found = this.#numbers.find(node);
    const files = found?.owner.snapshot?.files;
    if (found === undefined || files === undefined) return;
    const listedTo = own === undefined ? 0 : Number.POSITIVE_INFINITY;
    this.#inodes.set(handle, { place: found.owner, files, ino: found.ino, handle: own, listedTo });
    this.#places.countHandle(found.owner, 1);
  }
}

async function reopen(ctx: OpContext, open: OpenInode, flags: number | undefined): Promise<FileHandle> {
  const { files, ino } = open;
  const own =
    flags === undefined ? await files.opendir(ctx, ino) : (await files.open(ctx, ino, flags)).handle;
  // Another read may have opened it meanwhile.
  open.handle ??= own;
  if (open.handle !== own) await close(open, own, flags);
  return open.handle;
}

const close = ({ files, ino }: OpenInode, own: FileHandle, flags: number | undefined): Promise<void> =>
  flags === undefined ? files.releasedir(ino, own) : files.release(ino, own);
