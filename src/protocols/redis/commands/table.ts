import type { KeyCommand } from './command.ts';
import { CONNECTION, type ConnectionCommand } from './connection.ts';
import { KEYS } from './keys.ts';
import { LISTINGS, type ListingCommand } from './listing.ts';
import { SCRIPTS } from './scripts.ts';
import { STRINGS } from './strings.ts';

/** Commands that begin, end or guard a transaction, or reset the connection. */
export type TransactionWord = keyof typeof TRANSACTION;

interface Entry<Kind, Definition> {
  readonly kind: Kind;
  readonly name: string;
  readonly command: Definition;
}

export type Command =
  | Entry<'keys', KeyCommand>
  | Entry<'listing', ListingCommand>
  | Entry<'connection', ConnectionCommand>
  | Entry<'transaction', { readonly arity: number }>;

const TRANSACTION = {
  MULTI: { arity: 1 },
  EXEC: { arity: 1 },
  DISCARD: { arity: 1 },
  WATCH: { arity: -2 },
  UNWATCH: { arity: 1 },
  RESET: { arity: 1 },
};

const entriesOf = <const Kind, D>(kind: Kind, commands: Readonly<Record<string, D>>): Entry<Kind, D>[] =>
  Object.entries(commands).map(([name, command]) => ({ kind, name, command }));

/** By upper-case name. */
export const COMMANDS: ReadonlyMap<string, Command> = new Map(
  [
    ...entriesOf('keys', { ...STRINGS, ...KEYS, ...SCRIPTS }),
    ...entriesOf('listing', LISTINGS),
    ...entriesOf('connection', CONNECTION),
    ...entriesOf('transaction', TRANSACTION),
  ].map((entry) => [entry.name, entry]),
);
