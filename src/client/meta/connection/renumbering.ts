import { durable, inheritedOf } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { SwapIntent } from '../../state/kinds.ts';

/** The fields of the metadata service that hold inode numbers. A test checks this list. */
export const INO_FIELDS: ReadonlySet<string> = new Set([
  'ino',
  'inos',
  'parent',
  'newParent',
  'fromParent',
  'source',
  'home',
  'nextFiles',
  'giveBack',
  'open',
  'present',
  'copy',
  'top',
  'aside',
  'staging',
]);

/** Messages about snapshots, which have the numbers of the cluster. */
export const OF_THE_PAST: ReadonlySet<unknown> = new Set([
  'readAt',
  'getGuard',
  'listSnapshots',
  'readVersions',
  'holdTree',
  'purgeOwn',
]);

/**
 * The inodes that have one number in this client and another one in the cluster.
 *
 * A replay can make an inode under a new number, after the kernel and programs have learned the old
 * one. They keep the old number, so open files and working directories stay valid. Messages are
 * translated where they leave and enter the client. All other code knows only local numbers.
 *
 * The mapping is a permutation, so no two inodes share a number. It has two entries for each such
 * inode, and lasts as long as the mount.
 */
export class Renumbering {
  readonly #toCluster = new Map<number, number>();
  readonly #toLocal = new Map<number, number>();
  readonly #intents: IntentLog | undefined;

  constructor(intents?: IntentLog) {
    this.#intents = intents;
    for (const saved of inheritedOf(intents, 'SWAP')) this.#swap(saved);
  }

  /** From now on, each of these local numbers stands for the inode that the other one stood for. */
  swap(a: number, b: number): void {
    if (a === b) return;
    this.#swap(durable(this.#intents, 'SWAP').update({ a, b }));
  }

  #swap({ a, b }: SwapIntent): void {
    const [ofA, ofB] = [this.#toCluster.get(a) ?? a, this.#toCluster.get(b) ?? b];
    this.#toCluster.set(a, ofB).set(b, ofA);
    this.#toLocal.set(ofB, a).set(ofA, b);
  }

  toCluster<T>(message: T): T {
    return this.#toCluster.size === 0 ? message : (translated(message, this.#toCluster, false) as T);
  }

  toLocal<T>(message: T): T {
    return this.#toLocal.size === 0 ? message : (translated(message, this.#toLocal, false) as T);
  }
}

function translated(value: unknown, numbers: ReadonlyMap<number, number>, isIno: boolean): unknown {
  if (typeof value === 'number') return isIno ? (numbers.get(value) ?? value) : value;
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  if (Array.isArray(value)) return value.map((element) => translated(element, numbers, isIno));
  if ('$case' in value && OF_THE_PAST.has(value.$case)) return value;
  const copy: Record<string, unknown> = { ...value };
  for (const field in copy) copy[field] = translated(copy[field], numbers, INO_FIELDS.has(field));
  return copy;
}
