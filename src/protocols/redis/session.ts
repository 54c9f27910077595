import { deferred } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { INLINE_BYTES_MAX } from '../../base/limits.ts';
import type { WholeFiles } from '../../ports/whole-files.ts';
import { wordOf } from './commands/arguments.ts';
import { acceptsCount, type KeyCommand } from './commands/command.ts';
import { type ConnectionState, initialState } from './commands/connection.ts';
import { COMMANDS, type Command, type TransactionWord } from './commands/table.ts';
import { KEYS_PER_COMMIT_MAX } from './limits.ts';
import type { Listings } from './listings.ts';
import type { Login } from './logins.ts';
import { type Protocol, type Reply, ReplyError } from './resp/reply.ts';
import type { Request } from './resp/request-parser.ts';
import { replyOf, type Work } from './store/command-queue.ts';
import { Transaction, type TransactionComponents } from './transaction.ts';
import { commandWork } from './work.ts';

export interface SessionComponents extends TransactionComponents {
  /** Undefined: the client may only read. */
  readonly files: WholeFiles | undefined;
  readonly listings: Listings;
  /** The client may do what concerns all other clients. */
  readonly isAdministrator: boolean;
}

/** The commands after which a connection may have another login. */
const CHANGE_LOGIN: ReadonlySet<string> = new Set(['AUTH', 'HELLO', 'RESET']);

export interface Answer {
  readonly reply: Reply;
  /** HELLO changes the protocol between two replies. */
  readonly protocol: Protocol;
}

type KeyRequest = Extract<Command, { kind: 'keys' }>;

/**
 * The commands of one connection. They take effect in their order. Those that arrive together are
 * executed together: reads at one moment, and changes in one commit as far as they fit.
 */
export class Session {
  /** Those of the gateway's own rights. */
  readonly #own: SessionComponents;
  #c: SessionComponents;
  #login: Login<unknown> | undefined;
  readonly #revoked = deferred<void>();
  readonly #revoke = (): void => {
    this.#state.ended = true;
    this.#revoked.resolve();
  };
  readonly #state: ConnectionState;
  readonly #transaction: Transaction;
  /** Replies of changes, and of the reads after them, that are under way. */
  #pending: Promise<unknown>[] = [];
  /** Reads that wait for the end of the pipeline, to be executed together. */
  #reads: { readonly work: Work; readonly resolve: (reply: Reply) => void }[] = [];

  constructor(components: SessionComponents, client: Pick<ConnectionState, 'id' | 'peer' | 'needsLogin'>) {
    this.#own = components;
    this.#c = components;
    this.#state = { ...client, ...initialState(client), ended: false };
    this.#transaction = new Transaction(components, this.#state);
  }

  /** The client has given a password, or needs none. */
  get allowed(): boolean {
    return this.#state.allowed;
  }

  /** The connection has to be closed after the last reply. */
  get ended(): boolean {
    return this.#state.ended;
  }

  /** Resolves when the token of the connection is no longer valid. */
  get revoked(): Promise<void> {
    return this.#revoked.promise;
  }

  /** Bytes of the arguments that wait for EXEC. */
  get queuedBytes(): number {
    return this.#transaction.queuedBytes;
  }

  /** The connection has ended. */
  close(): void {
    this.#transaction.end();
    this.#login?.leave(this.#revoke);
  }

  /** Takes the present rights of the login. No command may be under way. */
  #followLogin(): void {
    const { login } = this.#state;
    if (login !== this.#login) {
      this.#login?.leave(this.#revoke);
      this.#login = login;
      login?.join(this.#revoke);
    }
    const components = (login?.parts as SessionComponents | undefined) ?? this.#own;
    if (components === this.#c) return;
    this.#c = components;
    this.#transaction.rebind(components);
  }

  /** Executes commands that arrived together. */
  async run(requests: readonly Request[]): Promise<Answer[]> {
    this.#followLogin();
    for (const [name = EMPTY_BYTES, ...args] of this.#state.allowed ? requests : []) {
      const command = COMMANDS.get(wordOf(name));
      // All large values of the pipeline go to the block ring at the same time.
      if (command?.kind === 'keys') {
        this.#storeAhead(command, args).catch(() => undefined);
      }
    }
    const answers: { reply: Reply | Promise<Reply>; protocol: Protocol }[] = [];
    for (const request of requests) {
      if (this.#state.ended) break;
      const reply = await this.#begin(request);
      answers.push({ reply: reply.done, protocol: this.#state.protocol });
    }
    await this.#settle();
    return await Promise.all(answers.map(async ({ reply, protocol }) => ({ reply: await reply, protocol })));
  }

  /** Resolves when the next command may begin. The reply may come later. */
  async #begin([name = EMPTY_BYTES, ...args]: Request): Promise<{ readonly done: Reply | Promise<Reply> }> {
    try {
      const command = this.#commandOf(name, args);
      this.#c.counters.commands++;
      if (this.#transaction.isOpen && command.kind !== 'transaction' && command.name !== 'QUIT') {
        return { done: this.#transaction.queue(command, args) };
      }
      if (command.kind === 'keys') return await this.#onKeys(command, args);
      return { done: await this.#withoutKeys(command, args) };
    } catch (thrown) {
      return { done: replyOf(thrown) };
    }
  }

  async #withoutKeys({ kind, name, command }: Exclude<Command, KeyRequest>, args: Request): Promise<Reply> {
    const state = this.#state;
    const changesLogin = CHANGE_LOGIN.has(name);
    // Earlier commands must keep their login, and must not be answered from the past.
    if (kind !== 'connection' || changesLogin || name === 'READONLY') await this.#settle();
    try {
      if (kind === 'connection') return await command.run(state, this.#c.server, args);
      if (kind === 'listing') return await command.run(this.#c.listings, state.database, args, state.id);
      return await this.#transaction.run(name as TransactionWord, args);
    } finally {
      if (changesLogin) this.#followLogin();
    }
  }

  /** Throws ReplyError if the client may not use the command, or uses it wrongly. */
  #commandOf(name: Uint8Array, args: Request): Command {
    const word = wordOf(name);
    const command = COMMANDS.get(word);
    const open = command?.kind === 'connection' && command.command.open === true;
    if (!this.#state.allowed && !open) throw new ReplyError('NOAUTH Authentication required.');
    try {
      if (command === undefined) throw unknownCommand(word);
      if (!acceptsCount(command.command.arity, args.length + 1)) {
        throw new ReplyError(`ERR wrong number of arguments for '${word.toLowerCase()}' command`);
      }
      if (!this.#c.isAdministrator && word === 'SCRIPT' && wordOf(args[0]) === 'FLUSH') {
        throw new ReplyError('NOPERM all clients share the scripts, so only an administrator may flush them');
      }
      return command;
    } catch (thrown) {
      this.#transaction.spoil();
      throw thrown;
    }
  }

  async #onKeys(request: KeyRequest, args: Request): Promise<{ readonly done: Promise<Reply> }> {
    const { command } = request;
    if (command.writes) {
      // Reads that came before must not see this change.
      if (this.#reads.length > 0) await this.#runReads();
      await this.#storeAhead(request, args);
    }
    const divided = command.divisible === true && args.length > KEYS_PER_COMMIT_MAX;
    return { done: divided ? this.#divided(command, args) : this.#submit(command, args) };
  }

  #submit(command: KeyCommand, args: Request): Promise<Reply> {
    const work = commandWork(this.#c, command, this.#state.database, args);
    if (!command.writes && this.#pending.length === 0) {
      return new Promise((resolve) => this.#reads.push({ work, resolve }));
    }
    const reply = this.#c.queue.submit(work);
    this.#pending.push(reply);
    return reply;
  }

  async #divided(command: KeyCommand, args: Request): Promise<Reply> {
    const replies: Promise<Reply>[] = [];
    for (let i = 0; i < args.length; i += KEYS_PER_COMMIT_MAX) {
      replies.push(this.#submit(command, args.slice(i, i + KEYS_PER_COMMIT_MAX)));
    }
    let sum = 0;
    for (const reply of await Promise.all(replies)) {
      if (typeof reply !== 'number') return reply;
      sum += reply;
    }
    return sum;
  }

  async #runReads(): Promise<void> {
    const reads = this.#reads.splice(0);
    const works = reads.map(({ work }) => work);
    const { queue } = this.#c;
    const replies = await (this.#state.readOnly ? queue.readStale(works) : queue.read(works));
    for (const [i, { resolve }] of reads.entries()) resolve(replies[i] as Reply);
  }

  /** Waits for all commands that have begun. */
  async #settle(): Promise<void> {
    if (this.#reads.length > 0) await this.#runReads();
    await Promise.all(this.#pending);
    this.#pending = [];
  }

  /** Values that do not fit into a commit are stored before the command waits for its turn. */
  async #storeAhead({ command }: KeyRequest, args: Request): Promise<void> {
    const large =
      command.storesArguments === true ? args.filter(({ length }) => length > INLINE_BYTES_MAX) : [];
    const { files } = this.#c;
    if (files !== undefined) await Promise.all(large.map((bytes) => files.storeAhead(bytes)));
  }
}

function unknownCommand(word: string): ReplyError {
  let reason = 'RingFS stores strings, and has no other types';
  if (/^(FUNCTION|FCALL)/.test(word)) reason = 'RingFS has no functions; send the script with EVAL';
  if (/PUBLISH|SUBSCRIBE|PUBSUB/.test(word)) reason = 'RingFS has no publish/subscribe';
  return new ReplyError(`ERR unknown command '${word.slice(0, 128)}': ${reason}`);
}
