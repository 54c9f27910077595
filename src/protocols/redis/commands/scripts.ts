import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { ScriptStopped } from '../../../ports/script-engine.ts';
import { bulk, type Reply, ReplyError } from '../resp/reply.ts';
import type { KnownScript } from '../scripts/script-cache.ts';
import { ScriptRun } from '../scripts/script-run.ts';
import { type Args, numberOf, textOf, wordOf } from './arguments.ts';
import { type KeyCommand, NO_KEYS, reads, writes } from './command.ts';
import type { Scope } from './scope.ts';

type Finder = (scope: Scope, arg: Uint8Array) => Promise<KnownScript>;

const bySource: Finder = (scope, source) => scope.scripts.load(source);
const byDigest: Finder = async (scope, digest) => {
  const script = scope.scripts.find(textOf(digest));
  if (script === undefined) throw new ReplyError('NOSCRIPT No matching script. Please use EVAL.');
  return script;
};

/** Commands whose script was stopped. A batch that runs again must not wait for them again. */
const stopped = new WeakMap<Args, ReplyError>();

const stoppable =
  (run: KeyCommand['run']): KeyCommand['run'] =>
  async (scope, args) => {
    const before = stopped.get(args);
    if (before !== undefined) throw before;
    try {
      return await run(scope, args);
    } catch (thrown) {
      if (!(thrown instanceof ScriptStopped)) throw thrown;
      const error = new ReplyError(`ERR the script was stopped, and has changed nothing: ${thrown.message}`);
      stopped.set(args, error);
      throw error;
    }
  };

/** An error of the script is returned, not thrown: as in Redis, its earlier changes stay. */
const evaluate = (find: Finder, mayWrite: boolean): KeyCommand['run'] =>
  stoppable(async (scope, [first = EMPTY_BYTES, counted, ...rest]) => {
    const count = numberOf(counted);
    if (count > rest.length) throw new ReplyError("ERR Number of keys can't be greater than number of args");
    if (count < 0) throw new ReplyError("ERR Number of keys can't be negative");
    const script = await find(scope, first);
    const run = new ScriptRun(scope, mayWrite && script.writes);
    const value = await scope.scripts.engine
      .run(script, {
        keys: rest.slice(0, count),
        args: rest.slice(count),
        command: (words) => run.command(words),
      })
      .finally(() => run.check());
    return run.replyOf(value);
  });

async function script({ scripts }: Scope, [name, ...args]: Args): Promise<Reply> {
  const word = wordOf(name);
  const [first] = args;
  const wrongCount = (): ReplyError =>
    new ReplyError(`ERR wrong number of arguments for 'script|${word.toLowerCase()}' command`);
  switch (word) {
    case 'LOAD':
      if (first === undefined || args.length > 1) throw wrongCount();
      return bulk((await scripts.load(first)).name);
    case 'EXISTS':
      if (first === undefined) throw wrongCount();
      return args.map((digest) => (scripts.find(textOf(digest)) === undefined ? 0 : 1));
    case 'FLUSH':
      if (args.length > 1 || !['', 'SYNC', 'ASYNC'].includes(wordOf(first))) {
        throw new ReplyError('ERR SCRIPT FLUSH only support SYNC|ASYNC option');
      }
      scripts.clear();
      return 'OK';
    case 'KILL':
      // This command has waited in the queue for all scripts before it.
      throw new ReplyError('NOTBUSY No scripts in execution right now.');
    default:
      throw new ReplyError(`ERR SCRIPT ${word.slice(0, 128)} is not supported; use LOAD, EXISTS or FLUSH`);
  }
}

export const SCRIPTS: Readonly<Record<string, KeyCommand>> = {
  EVAL: writes(-3, 'counted', evaluate(bySource, true)),
  EVALSHA: writes(-3, 'counted', evaluate(byDigest, true)),
  EVAL_RO: reads(-3, 'counted', evaluate(bySource, false)),
  EVALSHA_RO: reads(-3, 'counted', evaluate(byDigest, false)),
  // It counts as a change, so that it keeps its place among the scripts of a pipeline.
  SCRIPT: writes(-2, NO_KEYS, stoppable(script)),
};
