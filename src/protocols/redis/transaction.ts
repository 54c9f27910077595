import { toBinary } from '../../base/bytes.ts';
import type { Args } from './commands/arguments.ts';
import type { KeyCommand } from './commands/command.ts';
import { type ConnectionState, initialState, type ServerFacts } from './commands/connection.ts';
import type { Command, TransactionWord } from './commands/table.ts';
import { QUEUED_COMMANDS_MAX } from './limits.ts';
import { NullArray, type Reply, ReplyError } from './resp/reply.ts';
import { type CommandQueue, replyOf, type Work } from './store/command-queue.ts';
import type { OwnChanges } from './store/own-changes.ts';
import type { View } from './store/view.ts';
import { Watches } from './watches.ts';
import { commandWork, type WorkComponents } from './work.ts';

export interface TransactionComponents extends WorkComponents {
  readonly queue: CommandQueue;
  readonly own: OwnChanges;
  readonly server: ServerFacts;
}

interface Queued {
  readonly command: Exclude<Command, { kind: 'transaction' | 'listing' }>;
  readonly args: Args;
}

/** One command of a transaction: its work on keys, or the reply of one that needs no keys. */
type Step = { readonly work: Work; readonly command: KeyCommand } | { readonly reply: Reply };

const NOTHING: Queued['command'] = {
  kind: 'connection',
  name: 'UNWATCH',
  command: { arity: 1, run: () => 'OK' },
};

/** MULTI, EXEC and WATCH of one connection. */
export class Transaction {
  #c: TransactionComponents;
  readonly #state: ConnectionState;
  #queued: Queued[] | undefined;
  #queuedBytes = 0;
  #spoiled = false;
  #watches: Watches;

  constructor(components: TransactionComponents, state: ConnectionState) {
    this.#c = components;
    this.#watches = new Watches(components.queue, components.own);
    this.#state = state;
  }

  /** The connection has other rights now. Its watches cannot follow, so they fail. */
  rebind(components: TransactionComponents): void {
    const hasFailed = this.#watches.failed || this.#watches.keys.length > 0;
    this.#watches.end();
    this.#c = components;
    this.#watches = new Watches(components.queue, components.own, hasFailed);
  }

  get isOpen(): boolean {
    return this.#queued !== undefined;
  }

  /** Bytes of the arguments that wait for EXEC. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** A command was refused, so EXEC must not execute the others. */
  spoil(): void {
    this.#spoiled = true;
  }

  queue(command: Exclude<Command, { kind: 'transaction' }>, args: Args): Reply {
    const full = (this.#queued?.length ?? 0) >= QUEUED_COMMANDS_MAX;
    // A transaction has the rights of one login.
    const logsIn = command.name === 'AUTH' || (command.name === 'HELLO' && args.length > 1);
    if (command.kind === 'listing' || full || (logsIn && this.#c.server.logIn !== undefined)) {
      this.spoil();
      const what = full ? `more than ${QUEUED_COMMANDS_MAX} commands` : command.name;
      throw new ReplyError(`ERR ${what} cannot be part of a transaction`);
    }
    this.#queued?.push({ command, args });
    for (const { length } of args) this.#queuedBytes += length;
    return 'QUEUED';
  }

  /** Throws ReplyError. */
  async run(word: TransactionWord, args: Args): Promise<Reply> {
    switch (word) {
      case 'MULTI':
        if (this.isOpen) throw new ReplyError('ERR MULTI calls can not be nested');
        this.#queued = [];
        this.#spoiled = false;
        return 'OK';
      case 'EXEC':
        if (this.#queued === undefined) throw new ReplyError('ERR EXEC without MULTI');
        return await this.#execute(this.#queued).finally(() => this.end());
      case 'DISCARD':
        if (!this.isOpen) throw new ReplyError('ERR DISCARD without MULTI');
        this.end();
        return 'OK';
      case 'WATCH':
        if (this.isOpen) throw new ReplyError('ERR WATCH inside MULTI is not allowed');
        return await this.#watches.add(this.#state.database, args);
      case 'UNWATCH':
        // EXEC ends all watches anyway.
        if (this.#queued !== undefined) return this.queue(NOTHING, []);
        this.#watches.end();
        return 'OK';
      case 'RESET':
        this.end();
        Object.assign(this.#state, initialState(this.#state));
        return 'RESET';
    }
  }

  /** Forgets the queued commands and the watched keys. */
  end(): void {
    this.#queued = undefined;
    this.#queuedBytes = 0;
    this.#watches.end();
  }

  async #execute(queued: readonly Queued[]): Promise<Reply> {
    const watches = this.#watches;
    if (this.#spoiled) throw new ReplyError('EXECABORT Transaction discarded because of previous errors.');
    // The client may have sent EXEC before it had the reply of WATCH.
    if (watches.failed) throw new ReplyError('EXECABORT Transaction discarded because WATCH failed.');
    const steps: Step[] = [];
    // SELECT and the like change the connection only if the transaction takes effect.
    const state = { ...this.#state };
    for (const each of queued) steps.push(await this.#step(state, each));
    const works = steps.flatMap((step) => ('work' in step ? [step.work] : []));
    const work: Work = {
      keys: distinct([...watches.keys, ...works.flatMap(({ keys }) => keys)]),
      bytes: works.reduce((sum, { bytes }) => sum + bytes, 0),
      run: async (view) =>
        (await watches.areUnchanged(view)) ? await runSteps(view, steps) : new NullArray(),
    };
    const writes = steps.some((step) => 'command' in step && step.command.writes);
    const { queue } = this.#c;
    const [reply = null] =
      writes || watches.hasAbsent ? [await queue.submit(work)] : await queue.read([work]);
    if (Array.isArray(reply)) Object.assign(this.#state, state, { ended: this.#state.ended });
    return reply;
  }

  async #step(state: ConnectionState, { command: { kind, command }, args }: Queued): Promise<Step> {
    if (kind === 'keys') return { work: commandWork(this.#c, command, state.database, args), command };
    try {
      return { reply: await command.run(state, this.#c.server, args) };
    } catch (thrown) {
      return { reply: replyOf(thrown) };
    }
  }
}

const distinct = (keys: Work['keys']): Work['keys'] => [
  ...new Map(keys.map((each) => [`${each.database}/${toBinary(each.key)}`, each])).values(),
];

/** A wrong command fails alone, as in Redis. A failure of the cluster fails all steps. */
async function runSteps(view: View, steps: readonly Step[]): Promise<Reply> {
  const replies: Reply[] = [];
  for (const step of steps) {
    replies.push('reply' in step ? step.reply : await view.attempt(() => step.work.run(view)));
  }
  return replies;
}
