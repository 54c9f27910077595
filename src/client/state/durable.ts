/**
 * Objects that survive their worker. Each has the fields of its message in the `.proto` file, and
 * an assignment writes its record. Without a log, they are plain objects.
 */

import { assert } from '../../base/assert.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { errnoName, FsError } from '../../base/errno.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { IntentRecord } from '../../ports/intents.ts';
import type { IntentLog } from './intent-log.ts';
import { codecOf, type Intent, type Kind } from './kinds.ts';
import { type IntentTable, TABLES } from './table.ts';

/** A list can only be replaced, because a change inside it would write no record. */
type Fields<T> = { [F in keyof T]: T[F] extends (infer E)[] ? readonly Readonly<E>[] : Readonly<T[F]> };

export type Durable<K extends Kind> = DurableObject<Intent<K>> & Fields<Intent<K>>;

export class DurableObject<T extends object> {
  readonly #table: IntentTable<T> | undefined;
  readonly #value: T;
  #record: IntentRecord | undefined;
  #life: 'new' | 'saved' | 'freed';

  constructor(table: IntentTable<T> | undefined, value: T, record?: IntentRecord) {
    this.#table = table;
    this.#value = value;
    this.#record = record;
    this.#life = record === undefined ? 'new' : 'saved';
  }

  /** What a successor would find. Undefined before the first change, and after `free`. */
  get recorded(): Readonly<T> | undefined {
    return this.#life === 'saved' ? this.#value : undefined;
  }

  /** Changes several fields with one record. */
  update(changes: Partial<Fields<T>>): this {
    Object.assign(this.#value, changes);
    this.#save();
    return this;
  }

  #save(): void {
    if (this.#life === 'freed') return;
    this.#life = 'saved';
    this.#record = this.#table?.replace(this.#record, this.#value);
  }

  /** Ends the record for good. The fields stay usable, for work that is still under way. */
  free(): void {
    this.#life = 'freed';
    this.#table?.free(this.#record);
  }

  /** A subclass with an accessor for each field of `defaults`. */
  static withFields<T extends object>(defaults: T): typeof DurableObject<T> {
    class WithFields extends DurableObject<T> {}
    for (const field of Object.keys(defaults) as (keyof T)[]) {
      assert(!(field in DurableObject.prototype), 'no field of a record hides a method');
      Object.defineProperty(WithFields.prototype, field, {
        get(this: WithFields): unknown {
          return this.#value[field];
        },
        set(this: WithFields, value: T[keyof T]): void {
          if (value === this.#value[field]) return;
          this.#value[field] = value;
          this.#save();
        },
      });
    }
    return WithFields;
  }
}

const CLASSES = new Map<Kind, unknown>();

const emptyOf = <K extends Kind>(kind: K): Intent<K> => codecOf(kind).decode(EMPTY_BYTES);

const classOf = <K extends Kind>(kind: K): typeof DurableObject<Intent<K>> =>
  getOrInsert(CLASSES, kind, () => DurableObject.withFields(emptyOf(kind))) as typeof DurableObject<
    Intent<K>
  >;

/** A new object. It has a record from its first change on. Omitted fields are 0 or empty. */
export function durable<K extends Kind>(
  log: IntentLog | undefined,
  kind: K,
  fields?: Partial<Fields<Intent<K>>>,
): Durable<K> {
  const Class = classOf(kind);
  return new Class(log?.[TABLES].of(kind), Object.assign(emptyOf(kind), fields)) as Durable<K>;
}

/** The objects that earlier workers have left, in the order of their last changes. */
export function inheritedOf<K extends Kind>(log: IntentLog | undefined, kind: K): Durable<K>[] {
  const [Class, table] = [classOf(kind), log?.[TABLES].of(kind)];
  return (table?.inherited() ?? []).map(({ record, value }) => new Class(table, value, record) as Durable<K>);
}

/** The only object of its kind, as the last worker has left it. */
export function durableCell<K extends Kind>(log: IntentLog | undefined, kind: K): Durable<K> {
  const all = inheritedOf(log, kind);
  assert(all.length <= 1, 'a cell has one record');
  return all[0] ?? durable(log, kind);
}

/** The objects of a kind, by one of their fields. It begins with the inherited ones. */
export class DurableMap<K extends Kind> {
  readonly #log: IntentLog | undefined;
  readonly #kind: K;
  readonly #keyField: keyof Intent<K>;
  readonly #objects = new Map<number, Durable<K>>();

  constructor(log: IntentLog | undefined, kind: K, keyField: keyof Intent<K>) {
    this.#log = log;
    this.#kind = kind;
    this.#keyField = keyField;
    for (const each of inheritedOf(log, kind)) this.#objects.set(Number(each[keyField]), each);
  }

  get size(): number {
    return this.#objects.size;
  }

  has(key: number): boolean {
    return this.#objects.has(key);
  }

  get(key: number): Durable<K> | undefined {
    return this.#objects.get(key);
  }

  values(): Durable<K>[] {
    return [...this.#objects.values()];
  }

  /** Changes the object with this key, or adds it. */
  set(key: number, fields?: Partial<Fields<Intent<K>>>): void {
    const object = this.#objects.get(key) ?? durable(this.#log, this.#kind);
    this.#objects.set(key, object.update({ ...fields, [this.#keyField]: key } as Fields<Intent<K>>));
  }

  delete(key: number): void {
    this.#objects.get(key)?.free();
    this.#objects.delete(key);
  }
}

/** An error that an earlier worker has met and not reported. Only its log has the cause. */
export const inheritedError = (errno: number): FsError =>
  new FsError(errnoName(errno), 'it happened before the last restart of the mount');
