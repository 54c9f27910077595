import { SMALL_FILE_BYTES_MAX } from '../../client/files/limits.ts';
import type { HttpRequest } from '../../ports/http.ts';
import { type Slot, Slots } from './slots.ts';

/** The small kinds have slots of their own, so slow transfers never delay a listing. */
export type Lane = 'downloads' | 'small downloads' | 'listings' | 'uploads' | 'small uploads';

export const downloadOf = (bytes: number): Lane =>
  bytes <= SMALL_FILE_BYTES_MAX ? 'small downloads' : 'downloads';

/** The lane of a request with a body. One of unknown length is large. */
export function uploadOf({ headers }: Pick<HttpRequest, 'headers'>): Lane {
  const announced =
    headers['content-length'] ??
    headers['x-expected-entity-length'] ??
    headers['x-amz-decoded-content-length'];
  const bytes = Number(announced ?? (headers['transfer-encoding'] === undefined ? 0 : Number.NaN));
  return bytes <= SMALL_FILE_BYTES_MAX ? 'small uploads' : 'uploads';
}

/** The sender of a request that needs a place. */
export interface Guest {
  /** Requests with the same text share their places. */
  readonly party: string;
  /** It has a link in place of a login. */
  readonly isStranger?: boolean;
  /** Throws if its login or link has ended. It is called after a wait, which can take hours. */
  readonly stillAllowed?: (() => Promise<unknown>) | undefined;
}

/** Towards the people who are logged in, all strangers are one party. No name has a space. */
const STRANGERS = 'all links';

/** The places of a gateway, which HTTP, WebDAV, links and S3 share. */
export class Places {
  readonly #lanes: Readonly<Record<Lane, { readonly all: Slots; readonly strangers: Slots }>>;

  constructor(uploadsMax: number, downloadsMax: number) {
    const lane = (name: Lane, max: number) => ({
      all: new Slots(max, name),
      strangers: new Slots(Math.ceil(max / 2), name),
    });
    // `downloadsMax` follows the memory budget, and a small request takes far less than a download.
    this.#lanes = {
      downloads: lane('downloads', downloadsMax),
      'small downloads': lane('small downloads', downloadsMax),
      listings: lane('listings', downloadsMax),
      uploads: lane('uploads', uploadsMax),
      'small uploads': lane('small uploads', downloadsMax),
    };
  }

  get used(): number {
    return Object.values(this.#lanes).reduce((sum, { all }) => sum + all.used, 0);
  }

  usedIn(...lanes: readonly Lane[]): number {
    return lanes.reduce((sum, lane) => sum + this.#lanes[lane].all.used, 0);
  }

  get waiting(): number {
    return Object.values(this.#lanes).reduce(
      (sum, lane) => sum + lane.all.waiting + lane.strangers.waiting,
      0,
    );
  }

  /** Waits for a place. Throws EINTR, BUSY, and what `stillAllowed` throws. */
  async take(lane: Lane, guest: Guest, signal: AbortSignal | undefined): Promise<Slot> {
    const { all, strangers } = this.#lanes[lane];
    if (guest.isStranger !== true) return await takeChecked(all, guest, signal);
    const own = await takeChecked(strangers, guest, signal);
    const shared = await freeingOnFailure(own, takeChecked(all, { ...guest, party: STRANGERS }, signal));
    return {
      [Symbol.dispose]: () => {
        shared[Symbol.dispose]();
        own[Symbol.dispose]();
      },
    };
  }
}

async function takeChecked(slots: Slots, guest: Guest, signal: AbortSignal | undefined): Promise<Slot> {
  const atOnce = slots.tryTake(guest.party);
  if (atOnce !== undefined) return atOnce;
  const slot = await slots.take(guest.party, signal);
  if (guest.stillAllowed !== undefined) await freeingOnFailure(slot, guest.stillAllowed());
  return slot;
}

const freeingOnFailure = <T>(slot: Slot, work: Promise<T>): Promise<T> =>
  work.catch((thrown: unknown) => {
    slot[Symbol.dispose]();
    throw thrown;
  });
