import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { PastSlot } from '../../state/kinds.ts';

/** Inode numbers and handles from here on are those of snapshots. The cluster's stay below it. */
export const PAST_BASE = 2 ** 52;
/** Inode numbers that share a slot. */
const SLOT_INOS = 2 ** 24;
export const SLOTS = PAST_BASE / SLOT_INOS;
/** Slots in use. The kernel frees them when it drops its directories. */
const SLOTS_USED_MAX = 2 ** 18;

export const isPast = (number: number): boolean => number >= PAST_BASE;

interface Slot<Owner> {
  readonly owner: Owner;
  /** Its inodes begin with this number. */
  readonly first: number;
}

interface Holdings {
  /** By `first`. */
  readonly slots: Map<number, number>;
  references: number;
}

/** The numbers of one owner, as a successor needs them. */
export interface OwnedNumbers {
  readonly slots: PastSlot[];
  readonly references: number;
}

/**
 * Gives each pair of an owner and an inode a number of its own. A FUSE server cannot choose st_dev.
 * With equal numbers, cp would take an old file for the present one.
 *
 * A slot stands for a range of the inodes of one owner, so memory does not grow with the files.
 * The numbers of an owner last until the kernel has forgotten all of them. Slots are used in turn,
 * so an old number does not come back soon.
 */
export class PastNumbers<Owner> {
  readonly #slots = new Map<number, Slot<Owner>>();
  readonly #holdings = new Map<Owner, Holdings>();
  readonly #onFree: (owner: Owner) => void;
  #next: number;

  /** `firstSlot` should be random, so that a file handle of an earlier mount names nothing. */
  constructor(firstSlot: number, onFree: (owner: Owner) => void) {
    this.#next = firstSlot;
    this.#onFree = onFree;
  }

  /** The owner must have references, or get one in this turn. Throws FsError ENFILE. */
  numberOf(owner: Owner, ino: number): Ino {
    const first = ino - (ino % SLOT_INOS);
    const holdings = this.#holdings.get(owner) ?? { slots: new Map<number, number>(), references: 0 };
    const slot = holdings.slots.get(first) ?? this.#take({ owner, first });
    holdings.slots.set(first, slot);
    this.#holdings.set(owner, holdings);
    return (PAST_BASE + slot * SLOT_INOS + (ino - first)) as Ino;
  }

  /** Undefined if the number is not in use. */
  find(number: Ino): { readonly owner: Owner; readonly ino: Ino } | undefined {
    const slot = this.#slots.get(Math.floor((number - PAST_BASE) / SLOT_INOS));
    return slot && { owner: slot.owner, ino: (slot.first + (number % SLOT_INOS)) as Ino };
  }

  /** Counts the references of the kernel to the numbers of an owner. */
  refer(owner: Owner, count: number): void {
    const holdings = this.#holdings.get(owner);
    if (holdings === undefined) return;
    holdings.references += count;
    if (holdings.references > 0) return;
    for (const slot of holdings.slots.values()) this.#slots.delete(slot);
    this.#holdings.delete(owner);
    this.#onFree(owner);
  }

  /** Undefined if the owner has none. */
  ownedBy(owner: Owner): OwnedNumbers | undefined {
    const holdings = this.#holdings.get(owner);
    if (holdings === undefined) return undefined;
    const slots = Array.from(holdings.slots, ([first, slot]) => ({ first, slot }));
    return { slots, references: holdings.references };
  }

  restore(owner: Owner, { slots, references }: OwnedNumbers): void {
    for (const { first, slot } of slots) this.#slots.set(slot, { owner, first });
    this.#holdings.set(owner, { slots: new Map(slots.map(({ first, slot }) => [first, slot])), references });
  }

  #take(slot: Slot<Owner>): number {
    if (this.#slots.size >= SLOTS_USED_MAX) throw new FsError('ENFILE', 'too many snapshots are in use');
    // The last slot has the numbers that commits use for their own new inodes.
    do this.#next = (this.#next + 1) % (SLOTS - 1);
    while (this.#slots.has(this.#next));
    this.#slots.set(this.#next, slot);
    return this.#next;
  }
}
