import { assert, defined } from '../../../base/assert.ts';
import type { ServerId } from '../../../base/ids.ts';
import { entryBytes } from '../../../core/raft/log.ts';
import { createMessage } from '../../../core/raft/messages.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import { type RaftEntry, RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import type { MetaStorage, ScratchFile } from '../../../ports/meta-storage.ts';
import { RAFT_APPEND_BYTES_MAX } from '../limits.ts';
import { entryKey, seal, unseal } from './log-codec.ts';

/** Consecutive entries, with the index and the term of the entry before them. */
export type Entries = Pick<RaftMessage, 'index' | 'logTerm' | 'entries'>;

type Log = Pick<RawNode, 'entry' | 'term'>;

/** The entries of one append message. */
interface Part {
  readonly last: number;
  readonly offset: number;
  readonly length: number;
}

/** The entries of one compaction: those after `start`, up to `end`. */
interface Run {
  readonly start: number;
  readonly end: number;
  readonly bytes: number;
  readonly file: ScratchFile;
  readonly parts: readonly Part[];
}

/** Committed entries that have left the log, in scratch files. They have no gaps. */
export class Backlog {
  readonly #storage: Pick<MetaStorage, 'openScratch'>;
  /** Oldest first. */
  readonly #runs: Run[] = [];
  /** Counts the calls of `clear`, which cancel an `add`. */
  #clears = 0;

  constructor(storage: Pick<MetaStorage, 'openScratch'>) {
    this.#storage = storage;
  }

  /** The index before the first entry. Undefined if there is none. */
  get start(): number | undefined {
    return this.#runs[0]?.start;
  }

  /** The index of the last entry. 0 if there is none. */
  get end(): number {
    return this.#runs.at(-1)?.end ?? 0;
  }

  /** Whether the entry after `index` is here. */
  continues(index: number): boolean {
    return this.#runOf(index) !== undefined;
  }

  /** Bytes of the files that have entries after `index`. */
  bytesAfter(index: number): number {
    return this.#runs.reduce((sum, { end, bytes }) => (end > index ? sum + bytes : sum), 0);
  }

  /**
   * Copies the entries after `start`, up to `end`. They must be applied, and follow those that are
   * here. One call runs at a time. Throws the errors of the disk, and then adds nothing.
   */
  async add(log: Log, start: number, end: number): Promise<void> {
    const clears = this.#clears;
    const file = await this.#storage.openScratch();
    const parts: Part[] = [];
    let isKept = false;
    try {
      let bytes = 0;
      for (let index = start; index < end && clears === this.#clears; ) {
        const some = entriesOf(log, index, end);
        index += some.entries.length;
        const sealed = seal(entryKey(index), encode(some));
        await file.append(sealed);
        parts.push({ last: index, offset: bytes, length: sealed.length });
        bytes += sealed.length;
      }
      if (clears !== this.#clears) return;
      assert((this.#runs.at(-1)?.end ?? start) === start, 'the backlog has no gaps');
      this.#runs.push({ start, end, bytes, file, parts });
      isKept = true;
    } finally {
      if (!isKept) release(file);
    }
  }

  /** The entries after `index` that fit one message. Throws if the file is damaged or dropped. */
  async read(index: number): Promise<Entries> {
    const { file, parts } = defined(this.#runOf(index), 'the run of an entry');
    const { last, offset, length } = defined(
      parts.find((part) => part.last > index),
      'the part of an entry',
    );
    const stored = RaftMessage.decode(unseal(entryKey(last), await file.read(offset, length)));
    const skipped = index - stored.index;
    const logTerm = stored.entries[skipped - 1]?.term ?? stored.logTerm;
    return { index, logTerm, entries: stored.entries.slice(skipped) };
  }

  /** Frees the files that have no entry after `index`. */
  dropTo(index: number): void {
    while (this.#runs[0] !== undefined && this.#runs[0].end <= index) {
      release(this.#runs[0].file);
      this.#runs.shift();
    }
  }

  clear(): void {
    this.#clears++;
    this.dropTo(Number.POSITIVE_INFINITY);
  }

  #runOf(index: number): Run | undefined {
    return this.#runs.find(({ start, end }) => start <= index && index < end);
  }
}

/** As many entries after `index` as fit one message, and at least one. */
function entriesOf(log: Log, index: number, end: number): Entries {
  const entries: RaftEntry[] = [];
  for (let bytes = 0; index + entries.length < end; ) {
    const entry = defined(log.entry(index + entries.length + 1), 'an entry of the log');
    bytes += entryBytes(entry);
    if (bytes > RAFT_APPEND_BYTES_MAX && entries.length > 0) break;
    entries.push(entry);
  }
  return { index, logTerm: defined(log.term(index), 'the term of a log entry'), entries };
}

const NOBODY = '' as ServerId;

const encode = (entries: Entries): Uint8Array =>
  RaftMessage.encode({ ...createMessage(RaftMessageType.APPEND, NOBODY, NOBODY, 0), ...entries }).finish();

/** The content is no longer needed, so a failure loses nothing. */
function release(file: ScratchFile): void {
  file.close().catch(() => undefined);
}
