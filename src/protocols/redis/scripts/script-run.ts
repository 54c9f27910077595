import { assert } from '../../../base/assert.ts';
import { EMPTY_BYTES, toBinary } from '../../../base/bytes.ts';
import type { ScriptValue } from '../../../ports/script-engine.ts';
import { wordOf } from '../commands/arguments.ts';
import { acceptsCount, type KeyCommand, keysAmong } from '../commands/command.ts';
import { CONNECTION, timeReply } from '../commands/connection.ts';
import { databaseOf, KEYS } from '../commands/keys.ts';
import type { Scope } from '../commands/scope.ts';
import { STRINGS } from '../commands/strings.ts';
import { KEYS_PER_COMMIT_MAX } from '../limits.ts';
import { NullArray, type Reply, ReplyError, ReplyMap } from '../resp/reply.ts';

const ON_KEYS: ReadonlyMap<string, KeyCommand> = new Map(Object.entries({ ...STRINGS, ...KEYS }));
const WITHOUT_KEYS: ReadonlySet<string> = new Set(['TIME', 'PING', 'ECHO', 'SELECT']);
/** Memory of an item of a reply beside its bytes. */
const ITEM_BYTES = 64;

/** The commands of one execution of a script. They all see and change one view. */
export class ScriptRun {
  #scope: Scope;
  readonly #writes: boolean;
  readonly #keys = new Set<string>();
  /** A failure that is not the script's to handle. Nothing of the script must take effect. */
  #failure: { readonly thrown: unknown } | undefined;

  constructor(scope: Scope, writes: boolean) {
    this.#scope = scope;
    this.#writes = writes;
  }

  /** Never rejects. */
  async command(words: readonly Uint8Array[]): Promise<ScriptValue> {
    try {
      if (this.#failure === undefined) return valueFor(await this.#execute(words));
    } catch (thrown) {
      this.#failure = { thrown };
    }
    return { err: 'ERR the script is being stopped' };
  }

  /** Throws what has stopped the script, if something has. */
  check(): void {
    if (this.#failure !== undefined) throw this.#failure.thrown;
  }

  /** Throws ReplyError if the replies of the batch have too many bytes. */
  replyOf(value: ScriptValue): Reply {
    this.#scope.hold(ITEM_BYTES + (value instanceof Uint8Array ? value.length : 0));
    if (value === null || typeof value !== 'object' || value instanceof Uint8Array) return value;
    if ('ok' in value) return this.#held(value.ok);
    if ('err' in value) return new ReplyError(this.#held(value.err));
    return value.map((item) => this.replyOf(item));
  }

  #held(text: string): string {
    this.#scope.hold(text.length);
    return Buffer.from(text, 'latin1').toString();
  }

  /** An error that the script may handle is returned. All others are thrown. */
  async #execute([name, ...args]: readonly Uint8Array[]): Promise<Reply> {
    if (name === undefined) {
      return new ReplyError('ERR Please specify at least one argument for this redis lib call');
    }
    const word = wordOf(name);
    const command = ON_KEYS.get(word);
    const arity = command?.arity ?? (WITHOUT_KEYS.has(word) ? CONNECTION[word]?.arity : undefined);
    if (arity === undefined) throw notInScripts(word);
    if (!acceptsCount(arity, args.length + 1)) {
      return new ReplyError('ERR Wrong number of args calling Redis command from script');
    }
    if (command === undefined) return await this.#scope.attempt(async () => this.#withoutKeys(word, args));
    if (command.writes && !this.#writes) {
      return new ReplyError('ERR Write commands are not allowed from read-only scripts.');
    }
    for (const key of keysAmong(args, command.keys)) {
      this.#keys.add(`${this.#scope.database}/${toBinary(key)}`);
    }
    if (this.#keys.size > KEYS_PER_COMMIT_MAX) {
      throw new ReplyError(
        `ERR a script can use at most ${KEYS_PER_COMMIT_MAX} keys; this one has changed nothing`,
      );
    }
    if (command.writes) this.#scope.hold(args.reduce((sum, { length }) => sum + length, ITEM_BYTES));
    return await this.#scope.attempt(() => command.run(this.#scope, args));
  }

  #withoutKeys(word: string, [first]: readonly Uint8Array[]): Reply {
    if (word === 'TIME') return timeReply(this.#scope.nowMs);
    if (word === 'PING') return first ?? 'PONG';
    if (word === 'ECHO') return first ?? EMPTY_BYTES;
    this.#scope = this.#scope.in(databaseOf(first));
    return 'OK';
  }
}

/** The script was written for more than RingFS has. Half of its changes would help nobody. */
const notInScripts = (word: string): ReplyError =>
  new ReplyError(
    `ERR a script cannot call '${word.slice(0, 128)}' in RingFS, so this one has changed nothing: scripts have the commands on strings, single keys and expiry, but no hashes, lists, sets, streams, publish/subscribe, KEYS or SCAN`,
  );

function valueFor(reply: Reply): ScriptValue {
  if (typeof reply === 'string') return { ok: reply };
  if (reply instanceof ReplyError) return { err: Buffer.from(reply.message).toString('latin1') };
  if (reply === null || typeof reply !== 'object' || reply instanceof Uint8Array) return reply;
  assert(
    !(reply instanceof ReplyMap || reply instanceof NullArray),
    'commands of scripts have plain replies',
  );
  return reply.map(valueFor);
}
