/** The raw records. An import rule keeps this file inside its folder. */
import { defined } from '../../base/assert.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { type Codec, encode } from '../../core/encode.ts';
import { IntentKind } from '../../gen/ringfs/v1/intents.ts';
import type { IntentRecord } from '../../ports/intents.ts';
import { TakeoverError } from '../../ports/shared-memory.ts';
import { carrying, codecOf, type Intent, type Kind, OPTIONAL_KIND_MIN } from './kinds.ts';
import type { RecordStore } from './record-store.ts';
import { BUFFERED, type RecordBody, type StoredRecord } from './segment.ts';

export interface Inherited<T> {
  readonly record: IntentRecord;
  readonly value: T;
}

const bodyOf = (record: StoredRecord): RecordBody => defined(record.segment, 'a live record').read(record);

/** The records of one kind. */
export class IntentTable<T> {
  readonly #store: RecordStore;
  readonly #kind: number;
  readonly #codec: Codec<T>;
  readonly #inherited: readonly StoredRecord[];

  constructor(store: RecordStore, kind: number, codec: Codec<T>, inherited: readonly StoredRecord[]) {
    this.#store = store;
    this.#kind = kind;
    this.#codec = codec;
    this.#inherited = inherited;
  }

  /** The records of earlier workers that are still live, oldest first. */
  inherited(): Inherited<T>[] {
    return this.#inherited
      .filter(({ segment }) => segment !== undefined)
      .map((record) => ({ record, value: this.#codec.decode(bodyOf(record).message.slice()) }));
  }

  /** A view, which is valid until the log changes. One of a write buffer lasts with its record. */
  payloadOf(record: IntentRecord): Uint8Array {
    return (record as StoredRecord).buffered ?? bodyOf(record as StoredRecord).payload;
  }

  add(value: T, payload = EMPTY_BYTES): IntentRecord {
    return this.#store.add(this.#kind, { message: encode(this.#codec, value), payload });
  }

  /** Frees `record` and adds another one, atomically. */
  replace(record: IntentRecord | undefined, value: T): IntentRecord {
    this.#store.begin();
    try {
      const added = this.add(value);
      this.free(record);
      return added;
    } finally {
      this.#store.end();
    }
  }

  /** Does nothing if the record is free already. */
  free(record: IntentRecord | undefined): void {
    if (record !== undefined) this.#store.free(record as StoredRecord);
  }

  /** Frees them atomically. They may be of any kind. */
  freeAll(records: readonly IntentRecord[]): void {
    if (records.length === 0) return;
    this.#store.begin();
    for (const record of records) this.#store.free(record as StoredRecord);
    this.#store.end();
  }
}

const KINDS: ReadonlySet<number> = new Set(Object.values(IntentKind));

/** An optional kind that this release lacks counts as RESULT. */
function kindOf(record: StoredRecord): number {
  if (record.kind === IntentKind.WRITE + BUFFERED) return IntentKind.WRITE;
  if (record.kind !== IntentKind.RESULT) return record.kind;
  const { carried } = codecOf('RESULT').decode(bodyOf(record).message);
  return carried !== undefined && KINDS.has(carried.kind) ? carried.kind : record.kind;
}

/** The table of each kind. */
export class Tables {
  readonly #store: RecordStore;
  readonly #inherited = new Map<number, StoredRecord[]>();
  readonly #tables = new Map<Kind, unknown>();

  /** Throws TakeoverError. */
  constructor(store: RecordStore) {
    this.#store = store;
    for (const record of store.records()) {
      const kind = kindOf(record);
      if (!KINDS.has(kind)) throw new TakeoverError('the intent log has records of a later RingFS');
      getOrInsert(this.#inherited, kind, () => []).push(record);
    }
  }

  of<K extends Kind>(kind: K): IntentTable<Intent<K>> {
    return (this.#tables.get(kind) ?? this.#add(kind)) as IntentTable<Intent<K>>;
  }

  #add<K extends Kind>(kind: K): IntentTable<Intent<K>> {
    const [number, codec] = [IntentKind[kind], codecOf(kind)];
    const inherited = this.#inherited.get(number) ?? [];
    const table =
      number < OPTIONAL_KIND_MIN
        ? new IntentTable(this.#store, number, codec, inherited)
        : new IntentTable(this.#store, IntentKind.RESULT, carrying(number, codec), inherited);
    this.#tables.set(kind, table);
    return table;
  }
}

/** The key of the tables in an IntentLog. So no code reaches them without importing this file. */
export const TABLES = Symbol('tables');
