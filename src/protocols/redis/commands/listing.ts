import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { globMatcher } from '../glob.ts';
import { DATABASES, SCAN_COUNT_MAX } from '../limits.ts';
import type { Listings } from '../listings.ts';
import { bulk, type Reply, ReplyError } from '../resp/reply.ts';
import { type Args, numberOf, syntaxError, textOf, wordOf } from './arguments.ts';

/** A command about all keys of a database. It cannot be part of a transaction. */
export interface ListingCommand {
  readonly arity: number;
  readonly writes: boolean;
  run(listings: Listings, database: number, args: Args, connection: number): Promise<Reply>;
}

const SCAN_COUNT_DEFAULT = 10;

async function scan(listings: Listings, database: number, args: Args, connection: number): Promise<Reply> {
  let [count, matches, strings] = [SCAN_COUNT_DEFAULT, globMatcher(bulk('*')), true];
  for (let i = 1; i < args.length; i += 2) {
    const value = args[i + 1];
    const word = wordOf(args[i]);
    if (value === undefined) throw syntaxError();
    if (word === 'COUNT') count = numberOf(value);
    else if (word === 'MATCH') matches = globMatcher(value);
    else if (word === 'TYPE') strings = wordOf(value) === 'STRING';
    else throw syntaxError();
  }
  if (count < 1) throw syntaxError();
  const cursor = textOf(args[0] ?? EMPTY_BYTES);
  if (!/^\d{1,20}$/.test(cursor)) throw new ReplyError('ERR invalid cursor');
  const [next, keys] = await listings.scan(database, cursor, Math.min(count, SCAN_COUNT_MAX), connection);
  return [bulk(next), strings ? keys.filter(matches) : []];
}

/** SYNC and ASYNC mean the same: the keys are gone at once, and their files are deleted later. */
async function flush(listings: Listings, databases: readonly number[], args: Args): Promise<Reply> {
  if (args.length > 1 || !['', 'SYNC', 'ASYNC'].includes(wordOf(args[0]))) throw syntaxError();
  for (const database of databases) await listings.flush(database);
  return 'OK';
}

const ALL_DATABASES = [...Array(DATABASES).keys()];

export const LISTINGS: Readonly<Record<string, ListingCommand>> = {
  SCAN: { arity: -2, writes: false, run: scan },
  KEYS: {
    arity: 2,
    writes: false,
    run: (listings, database, [pattern = EMPTY_BYTES]) => listings.keys(database, globMatcher(pattern)),
  },
  RANDOMKEY: { arity: 1, writes: false, run: async (listings, db) => (await listings.randomKey(db)) ?? null },
  DBSIZE: { arity: 1, writes: false, run: (listings, database) => listings.size(database) },
  FLUSHDB: { arity: -1, writes: true, run: (listings, database, args) => flush(listings, [database], args) },
  FLUSHALL: { arity: -1, writes: true, run: (listings, _db, args) => flush(listings, ALL_DATABASES, args) },
};
