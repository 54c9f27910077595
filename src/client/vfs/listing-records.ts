import { getOrInsert } from '../../base/get-or-insert.ts';
import type { FileHandle } from '../../ports/file-system.ts';
import type { IntentRecord } from '../../ports/intents.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { CookiesIntent, ListingIntent } from '../state/kinds.ts';
import type { IntentSlot, IntentTable } from '../state/table.ts';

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
  readonly #table: IntentTable<ListingIntent>;
  readonly #cookies: IntentSlot<CookiesIntent>;
  /** Oldest first. */
  readonly #records = new Map<FileHandle, IntentRecord[]>();
  readonly #inherited = new Map<FileHandle, ListingState>();
  #end = 0;

  constructor(intents: IntentLog) {
    this.#intents = intents;
    this.#table = intents.table('LISTING');
    this.#cookies = intents.slot('COOKIES');
    const end = this.#cookies.inherited?.end;
    this.firstCookie = end !== undefined && end <= FIRST_COOKIE_MAX ? end : undefined;
    for (const { record, value } of this.#table.inherited()) {
      const { handle, startVersion, cookies, names } = value;
      getOrInsert(this.#records, handle, () => []).push(record);
      const state = getOrInsert(this.#inherited, handle, () => ({ names: new Map(), startVersion }));
      state.startVersion = startVersion;
      const each = names.split('/');
      for (const [at, cookie] of cookies.entries()) state.names.set(cookie, each[at]!);
    }
  }

  inherited(handle: FileHandle): ListingState | undefined {
    return this.#inherited.get(handle);
  }

  /** To be called before the reply with these cookies. */
  add(handle: FileHandle, { names, startVersion }: ListingState): void {
    const cookies = [...names.keys()];
    const highest = Math.max(...cookies);
    if (highest >= Math.max(this.#end, this.firstCookie ?? 0)) {
      this.#end = highest + COOKIES_PER_RECORD;
      this.#cookies.set({ end: this.#end });
    }
    const records = getOrInsert(this.#records, handle, () => []);
    records.push(this.#table.add({ handle, startVersion, cookies, names: [...names.values()].join('/') }));
    while (records.length > RECORDED_REPLIES_MAX) this.#table.free(records.shift());
  }

  /** To be called before the record of the handle is freed. */
  close(handle: FileHandle): void {
    this.#intents.free(this.#records.get(handle) ?? []);
    this.#records.delete(handle);
    this.#inherited.delete(handle);
  }
}
