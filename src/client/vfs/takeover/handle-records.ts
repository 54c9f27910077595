import { defined } from '../../../base/assert.ts';
import { ERRNO } from '../../../base/errno.ts';
import { O_APPEND, O_RDONLY, O_RDWR, O_WRONLY } from '../../../base/posix.ts';
import { SetMap } from '../../../base/set-map.ts';
import type { FileHandle } from '../../../ports/file-system.ts';
import type { Call, IntentRecord } from '../../../ports/intents.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { HandleIntent } from '../../state/kinds.ts';
import type { Inherited, IntentTable } from '../../state/table.ts';
import type { OpenDirectory, OpenFile } from '../open-file.ts';

interface Recorded {
  readonly open: OpenFile | OpenDirectory;
  record: IntentRecord;
  value: HandleIntent;
}

/** The handles in the intent log, with the errors that they have yet to report. */
export class HandleRecords {
  readonly #table: IntentTable<HandleIntent>;
  readonly #byHandle = new Map<FileHandle, Recorded>();
  readonly #byIno = new SetMap<number, Recorded>();
  /** Those whose record has an error. */
  readonly #failing = new Set<Recorded>();

  constructor(log: IntentLog) {
    this.#table = log.table('HANDLE');
  }

  inherited(): Inherited<HandleIntent>[] {
    return this.#table.inherited();
  }

  add(handle: FileHandle, open: OpenFile | OpenDirectory, call: Call | undefined): void {
    const file = 'state' in open ? open : undefined;
    const value: HandleIntent = {
      handle,
      ino: 'state' in open ? open.state.ino : open.ino,
      flags: file && flagsOf(file),
      uid: file?.uid ?? 0,
      opener: file?.opener ?? 0,
      call: call?.number,
      errno: 0,
      locksLost: false,
      isStale: file?.state.stale ?? false,
    };
    this.keep(open, { record: this.#table.add(value), value });
  }

  keep(open: OpenFile | OpenDirectory, { record, value }: Inherited<HandleIntent>): void {
    const recorded = { open, record, value };
    this.#byHandle.set(value.handle, recorded);
    this.#byIno.add(value.ino, recorded);
    if (value.errno !== 0) this.#failing.add(recorded);
  }

  remove(handle: FileHandle): void {
    const recorded = defined(this.#byHandle.get(handle), 'the record of a handle');
    this.#table.free(recorded.record);
    this.#byHandle.delete(handle);
    this.#byIno.remove(recorded.value.ino, recorded);
    this.#failing.delete(recorded);
  }

  /** Handles of the inode have got an error, have lost their locks, or have become stale. */
  failed(ino: number): void {
    for (const recorded of this.#byIno.get(ino) ?? []) {
      this.#update(recorded, errnoOf(recorded.open) || recorded.value.errno);
    }
  }

  /** The kernel has got an error. Only now may the log forget the errors that were reported. */
  reported(): void {
    for (const recorded of this.#failing) this.#update(recorded, errnoOf(recorded.open));
  }

  #update(recorded: Recorded, errno: number): void {
    const { open, value } = recorded;
    const [locksLost, isStale] = 'state' in open ? [open.locksLost, open.state.stale] : [false, false];
    if (errno === value.errno && locksLost === value.locksLost && isStale === value.isStale) return;
    recorded.value = { ...value, errno, locksLost, isStale };
    recorded.record = this.#table.replace(recorded.record, recorded.value);
    if (errno === 0) this.#failing.delete(recorded);
    else this.#failing.add(recorded);
  }
}

function flagsOf({ append, writable, mappable }: OpenFile): number {
  const access = mappable ? O_RDWR : O_WRONLY;
  return (writable ? access : O_RDONLY) | (append ? O_APPEND : 0);
}

function errnoOf(open: OpenFile | OpenDirectory): number {
  if (!('state' in open)) return open.loss?.errno ?? 0;
  return open.errorSeen === open.state.errorSequence ? 0 : (open.state.lastError?.errno ?? ERRNO.EIO);
}
