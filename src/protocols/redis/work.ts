import type { Args } from './commands/arguments.ts';
import { type KeyCommand, keysAmong } from './commands/command.ts';
import { Scope } from './commands/scope.ts';
import type { Counters } from './info.ts';
import type { ScriptCache } from './scripts/script-cache.ts';
import type { Work } from './store/command-queue.ts';

export interface WorkComponents {
  readonly scripts: ScriptCache;
  readonly counters: Counters;
}

/** One command on the keys of a database, as work for the queue. */
export function commandWork(
  { scripts, counters }: WorkComponents,
  command: KeyCommand,
  database: number,
  args: Args,
): Work {
  let runs = 0;
  return {
    keys: keysAmong(args, command.keys).map((key) => ({ database, key })),
    bytes: args.reduce((sum, { length }) => sum + length, 0),
    run: (view) => {
      const counts = runs++ === 0 && !command.writes;
      return command.run(new Scope(view, database, scripts, counts ? counters : undefined), args);
    },
  };
}
