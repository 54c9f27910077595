import { equalBytes } from '../../base/bytes.ts';
import { versionRefusal } from '../../base/format-version.ts';
import { type SharedMemory, TakeoverError } from '../../ports/shared-memory.ts';

const NAME = 'intents';
const MAGIC = new TextEncoder().encode('RINGFSIL');
const VERSIONS = { oldest: 1, newest: 1 };
const BYTES = 80;
/** Positions in words of 4 bytes. */
const VERSION = 2;
const CURRENT = 3;
/** Its value for the second state, and 0 for the first. No flipped bit leads to the older state. */
const SECOND = 0xffff_ffff;
/** Positions in numbers of 8 bytes. */
const FIRST_STATE = 2;
const STATE_LENGTH = 4;

/** The log as of its last transaction. */
export interface LogState {
  /** Counts the records that were added, moved and freed. */
  clock: number;
  /** Number of live records. */
  records: number;
  /** Those of them that have found no room in shared memory. */
  unshared: number;
}

/** No program can read the log, not even a later one. */
export class DamagedLog extends TakeoverError {}

export const damaged = (what: string): DamagedLog => new DamagedLog(`the intent log is damaged: ${what}`);

/** The region that commits transactions. It has two states, and one store switches between them. */
export class LogHead {
  readonly #words: Uint32Array;
  readonly #numbers: Float64Array;

  private constructor({ buffer, byteOffset }: Uint8Array) {
    this.#words = new Uint32Array(buffer, byteOffset, BYTES / 4);
    this.#numbers = new Float64Array(buffer, byteOffset, BYTES / 8);
  }

  /** Undefined: there is no room. */
  static create(memory: SharedMemory): LogHead | undefined {
    const bytes = memory.create(NAME, BYTES);
    if (bytes === undefined) return undefined;
    const head = new LogHead(bytes);
    bytes.set(MAGIC);
    head.#words[VERSION] = VERSIONS.newest;
    head.commit({ clock: 0, records: 0, unshared: 0 });
    return head;
  }

  /** Changes nothing. Throws TakeoverError. */
  static open(memory: SharedMemory): LogHead {
    const bytes = memory.open(NAME);
    if (bytes === undefined || bytes.length < BYTES || !equalBytes(bytes.subarray(0, MAGIC.length), MAGIC)) {
      throw damaged('its head is missing');
    }
    const head = new LogHead(bytes);
    const refusal = versionRefusal(head.#words[VERSION]!, VERSIONS);
    if (refusal !== undefined) throw new TakeoverError(`the intent log ${refusal.problem}`);
    return head;
  }

  /** Throws TakeoverError. */
  read(): LogState {
    const current = this.#words[CURRENT];
    if (current !== 0 && current !== SECOND) throw damaged('its head names no state');
    const at = FIRST_STATE + (current === 0 ? 0 : STATE_LENGTH);
    const [clock = 0, records = 0, unshared = 0, sum] = this.#numbers.subarray(at, at + STATE_LENGTH);
    if (sum !== clock + records + unshared + 1) throw damaged('the checksum of its head does not match');
    return { clock, records, unshared };
  }

  commit({ clock, records, unshared }: LogState): void {
    const next = this.#words[CURRENT] === 0 ? SECOND : 0;
    const at = FIRST_STATE + (next === 0 ? 0 : STATE_LENGTH);
    this.#numbers[at] = clock;
    this.#numbers[at + 1] = records;
    this.#numbers[at + 2] = unshared;
    this.#numbers[at + 3] = clock + records + unshared + 1;
    Atomics.store(this.#words, CURRENT, next);
  }
}
