import { getOrInsert } from '../../base/get-or-insert.ts';
import type { FileHandle } from '../../ports/file-system.ts';
import { type Durable, durable, durableCell, inheritedOf } from '../state/durable.ts';
import type { IntentLog } from '../state/intent-log.ts';

/** Recorded replies of a handle. readdir(3) needs only the last one, seekdir(3) also the others. */
export const RECORDED_REPLIES_MAX = 8;
/** The end of the cookies is recorded so far ahead. */
const COOKIES_PER_RECORD = 1024;
/** A successor begins anew beyond this, because a 32-bit program takes no cookie from 2^31 on. */
const FIRST_COOKIE_MAX = 2 ** 30;

/** The positions at which a listing may go on. */
export interface ListingState {
  /** By cookie. */
  readonly names: Map<number, string>;
  /** See ListingPosition. */
  startVersion: number | undefined;
}

/** Records the cookies of open directories, so that their listings go on in a successor. */
export class ListingRecords {
  /** Above the cookies of earlier workers, so that none of these gets a new meaning. */
  readonly firstCookie: number | undefined;
  readonly #intents: IntentLog;
  readonly #cookies: Durable<'COOKIES'>;
  /** Oldest first. */
  readonly #replies = new Map<FileHandle, Durable<'LISTING'>[]>();

  constructor(intents: IntentLog) {
    this.#intents = intents;
    this.#cookies = durableCell(intents, 'COOKIES');
    if (this.#cookies.end > FIRST_COOKIE_MAX) this.#cookies.end = 0;
    this.firstCookie = this.#cookies.end || undefined;
    for (const reply of inheritedOf(intents, 'LISTING')) {
      getOrInsert(this.#replies, reply.handle, () => []).push(reply);
    }
  }

  inherited(handle: FileHandle): ListingState | undefined {
    const replies = this.#replies.get(handle);
    const names = new Map<number, string>();
    for (const reply of replies ?? []) {
      const each = reply.names.split('/');
      for (const [at, cookie] of reply.cookies.entries()) names.set(cookie, each[at]!);
    }
    return replies && { names, startVersion: replies.at(-1)?.startVersion };
  }

  /** To be called before the reply with these cookies. */
  add(handle: FileHandle, { names, startVersion }: ListingState): void {
    const cookies = [...names.keys()];
    const highest = Math.max(...cookies);
    if (highest >= this.#cookies.end) this.#cookies.end = highest + COOKIES_PER_RECORD;
    const reply = { handle, startVersion, cookies, names: [...names.values()].join('/') };
    const replies = getOrInsert(this.#replies, handle, () => []);
    replies.push(durable(this.#intents, 'LISTING').update(reply));
    while (replies.length > RECORDED_REPLIES_MAX) replies.shift()!.free();
  }

  /** To be called before the record of the handle is freed. */
  close(handle: FileHandle): void {
    for (const reply of this.#replies.get(handle) ?? []) reply.free();
    this.#replies.delete(handle);
  }
}
