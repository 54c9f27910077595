import { EMPTY_BYTES, fromBinary, toBinary } from '../../src/base/bytes.ts';
import type { Ino } from '../../src/base/ids.ts';
import type { Entry } from '../../src/ports/file-system.ts';

/** Bounds the memory. The kernel keeps names for as long as the machine has room. */
const DENTRIES_MAX = 500_000;

const last = { parent: 0, name: EMPTY_BYTES, key: '0/' };

/** Several tables need the key of a request's name. They share one string, which V8 hashes once. */
export function keyOf({ parent, name }: Entry): string {
  if (name !== last.name || parent !== last.parent) {
    last.parent = parent;
    last.name = name;
    last.key = `${parent}/${toBinary(name)}`;
  }
  return last.key;
}

export function entryOf(key: string): Entry {
  const slash = key.indexOf('/');
  return { parent: Number(key.slice(0, slash)) as Ino, name: fromBinary(key.slice(slash + 1)) };
}

/** The names under which the kernel may have an inode. Other mounts may have changed them since. */
export class DentryTable {
  readonly #max: number;
  readonly #inos = new Map<string, number>();
  /** Most inodes have one name, and need no set. An inode stays here after its last name. */
  readonly #keys = new Map<number, string | Set<string>>();

  constructor(max: number = DENTRIES_MAX) {
    this.#max = max;
  }

  /** False if a name of the inode did not fit. */
  knows(ino: number): boolean {
    return this.#keys.has(ino);
  }

  get(entry: Entry): number | undefined {
    return this.#inos.get(keyOf(entry));
  }

  /** The name leads to `ino` now, or to no inode of this table. */
  set(entry: Entry, ino: number | undefined): void {
    this.#set(keyOf(entry), ino);
  }

  rename(from: Entry, to: Entry, exchanges: boolean): void {
    const [source, target] = [keyOf(from), keyOf(to)];
    const [moved, replaced] = [this.#inos.get(source), this.#inos.get(target)];
    this.#set(source, exchanges ? replaced : undefined);
    this.#set(target, moved);
  }

  /** Removes and returns one name of the inode. */
  take(ino: number): Entry | undefined {
    const [key] = this.#keysOf(ino);
    if (key === undefined) return undefined;
    this.#set(key, undefined);
    return entryOf(key);
  }

  forget(ino: number): void {
    for (const key of this.#keysOf(ino)) this.#inos.delete(key);
    this.#keys.delete(ino);
  }

  #keysOf(ino: number): Iterable<string> {
    const keys = this.#keys.get(ino) ?? [];
    return typeof keys === 'string' ? [keys] : keys;
  }

  #set(key: string, ino: number | undefined): void {
    const before = this.#inos.get(key);
    if (before === ino) return;
    if (before !== undefined) this.#remove(key, before);
    if (ino === undefined) return;
    if (this.#inos.size < this.#max) this.#add(key, ino);
    else this.forget(ino);
  }

  #add(key: string, ino: number): void {
    this.#inos.set(key, ino);
    const keys = this.#keys.get(ino);
    if (keys instanceof Set && keys.size > 0) keys.add(key);
    else this.#keys.set(ino, typeof keys === 'string' ? new Set([keys, key]) : key);
  }

  #remove(key: string, ino: number): void {
    this.#inos.delete(key);
    const keys = this.#keys.get(ino);
    if (keys instanceof Set) keys.delete(key);
    else this.#keys.set(ino, new Set());
  }
}
