import type { KeyCommand } from './command.ts';
import { CONNECTION, type ConnectionCommand } from './connection.ts';
import { KEYS } from './keys.ts';
import { LISTINGS, type ListingCommand } from './listing.ts';
import { SCRIPTS } from './scripts.ts';
import { STRINGS } from './strings.ts';

/** Commands that begin, end or guard a transaction, or reset the connection. */
export type TransactionWord = 'MULTI' | 'EXEC' | 'DISCARD' | 'WATCH' | 'UNWATCH' | 'RESET';

export type Command =
  | { readonly kind: 'keys'; readonly name: string; readonly arity: number; readonly command: KeyCommand }
  | {
      readonly kind: 'listing';
      readonly name: string;
      readonly arity: number;
      readonly command: ListingCommand;
    }
  | {
      readonly kind: 'connection';
      readonly name: string;
      readonly arity: number;
      readonly command: ConnectionCommand;
    }
  | { readonly kind: 'transaction'; readonly name: TransactionWord; readonly arity: number };

const TRANSACTION: Readonly<Record<TransactionWord, number>> = {
  MULTI: 1,
  EXEC: 1,
  DISCARD: 1,
  WATCH: -2,
  UNWATCH: 1,
  RESET: 1,
};

const table = new Map<string, Command>();
for (const [name, command] of Object.entries({ ...STRINGS, ...KEYS, ...SCRIPTS })) {
  table.set(name, { kind: 'keys', name, arity: command.arity, command });
}
for (const [name, command] of Object.entries(LISTINGS)) {
  table.set(name, { kind: 'listing', name, arity: command.arity, command });
}
for (const [name, command] of Object.entries(CONNECTION)) {
  table.set(name, { kind: 'connection', name, arity: command.arity, command });
}
for (const [name, arity] of Object.entries(TRANSACTION)) {
  table.set(name, { kind: 'transaction', name: name as TransactionWord, arity });
}

/** By upper-case name. */
export const COMMANDS: ReadonlyMap<string, Command> = table;
