import { toHex } from '../../base/bytes.ts';
import { msOfInstant } from '../../base/instant.ts';
import { blockKey } from '../../core/namespace/keys.ts';
import { BLOCK } from '../../core/namespace/rows.ts';
import type { RowSource } from '../../core/namespace/types.ts';
import type { Clock } from '../../ports/clock.ts';
import { SAVE_INTERVAL_MS } from '../../ports/long-job.ts';
import type { ReferencedBlock } from './census.ts';

const DAY_MS = 86_400_000;
/** After a longer pause than a weekend, the operator means a new check. */
const PAUSE_MS_MAX = 3 * DAY_MS;
/** Older reads say too little about the disks. */
const AGE_MS_MAX = 30 * DAY_MS;
/** Keeps the file small. A lane that finds more stores no further position. */
export const SUSPECTS_MAX = 4096;

/**
 * Each block up to `reached` had good copies, unless it is a suspect or its row is newer than
 * `index`. Identifiers are hexadecimal.
 */
interface Stored {
  readonly subject: string;
  /** The log index and the Unix time of the first part. */
  readonly index: number;
  readonly begunMs: number;
  readonly savedMs: number;
  /** The last block of each lane. */
  readonly reached: Readonly<Record<number, string>>;
  readonly suspects: readonly string[];
}

/** The JSON file of one cluster. No method throws. */
export interface PositionFile {
  /** Undefined if the file is missing or has no JSON. */
  read(): unknown;
  write(content: Stored): void;
  remove(): void;
}

export interface PositionOptions {
  /** All that must be equal for a check to go on. It must determine the lanes. */
  readonly subject: string;
  /** The log index of `rows`. */
  readonly index: number;
  readonly restart: boolean;
}

interface Components {
  readonly rows: RowSource;
  readonly clock: Clock;
  readonly file: PositionFile;
}

/**
 * Remembers which blocks a full check has read, so that an interrupted one goes on. It stores no
 * verdict: the next part reads each suspect again.
 */
export class FsckPosition {
  /** Undefined if this check begins anew. */
  readonly earlier: Stored | undefined;
  readonly #c: Components;
  readonly #first: Pick<Stored, 'subject' | 'index' | 'begunMs'>;
  readonly #reached: Record<number, string>;
  readonly #suspects: Set<string>;
  /** The last block of each lane in this process, and the lanes that have too many suspects. */
  readonly #passed = new Map<number, string>();
  readonly #stopped = new Set<number>();
  #savedMs = Number.NEGATIVE_INFINITY;

  constructor(components: Components, options: PositionOptions) {
    const { subject, index, restart } = options;
    const nowMs = msOfInstant(components.clock.wallTime());
    this.#c = components;
    if (restart) this.remove();
    this.earlier = restart ? undefined : load(components.file, options, nowMs);
    this.#first = this.earlier ?? { subject, index, begunMs: nowMs };
    this.#reached = { ...this.earlier?.reached };
    this.#suspects = new Set(this.earlier?.suspects);
  }

  /** The blocks of `page` that an earlier part has read and found good. */
  async readBefore(lane: number, page: readonly ReferencedBlock[]): Promise<Set<ReferencedBlock>> {
    const { earlier } = this;
    if (earlier === undefined) return new Set();
    const passed = page.filter(({ id }) => {
      const hex = toHex(id);
      return hex <= (earlier.reached[lane] ?? '') && !this.#suspects.has(hex);
    });
    const rows = await this.#c.rows.getMany(passed.map(({ id }) => blockKey(id)));
    // A row that has not changed since the first part was in use then, so each part had the block.
    const isOld = (row: Uint8Array | undefined): boolean =>
      row !== undefined && BLOCK.decode(row).version <= earlier.index;
    return new Set(passed.filter((_, at) => isOld(rows[at])));
  }

  /** The lane has checked all blocks up to `last`. `suspects` are those since the last call. */
  note(lane: number, last: Uint8Array, suspects: readonly Uint8Array[]): void {
    if (this.#stopped.has(lane)) return;
    const added = suspects.map(toHex).filter((id) => !this.#suspects.has(id));
    if (this.#suspects.size + added.length > SUSPECTS_MAX) {
      this.#stopped.add(lane);
      this.#reached[lane] = this.#passed.get(lane) ?? '';
    } else {
      const hex = toHex(last);
      for (const id of added) this.#suspects.add(id);
      this.#passed.set(lane, hex);
      if (hex > (this.#reached[lane] ?? '')) this.#reached[lane] = hex;
    }
    if (added.length > 0 || this.#c.clock.nowMs() - this.#savedMs >= SAVE_INTERVAL_MS) this.#save();
  }

  /** The next check begins anew. */
  remove(): void {
    this.#c.file.remove();
  }

  #save(): void {
    const { clock, file } = this.#c;
    this.#savedMs = clock.nowMs();
    const savedMs = msOfInstant(clock.wallTime());
    file.write({ ...this.#first, savedMs, reached: this.#reached, suspects: [...this.#suspects] });
  }
}

function load(file: PositionFile, { subject, index }: PositionOptions, nowMs: number): Stored | undefined {
  const stored = file.read() as Stored | null | undefined;
  if (stored?.subject !== subject || !stored.reached || !Array.isArray(stored.suspects)) return undefined;
  const { savedMs, begunMs } = stored;
  const isRecent = savedMs <= nowMs && nowMs - savedMs <= PAUSE_MS_MAX && nowMs - begunMs <= AGE_MS_MAX;
  return isRecent && stored.index <= index ? stored : undefined;
}
