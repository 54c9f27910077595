import { FsError } from '../../base/errno.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { CommitOk } from '../../gen/ringfs/v1/namespace.ts';
import type { OpContext } from '../../ports/file-system.ts';
import type { Call, IntentRecord } from '../../ports/intents.ts';
import type { RequestIntent, ResultIntent } from './kinds.ts';
import type { IntentTable, Tables } from './table.ts';

class LoggedCall implements Call {
  readonly number: number;
  isRepeated = false;
  readonly #table: IntentTable<ResultIntent>;
  /** By step. Only an inherited call has them. */
  readonly #results: Map<string, CommitOk | undefined> | undefined;
  #afterReply: (() => void)[] | undefined;
  #isAnswered = false;

  constructor(table: IntentTable<ResultIntent>, number: number, isInherited: boolean) {
    this.#table = table;
    this.number = number;
    if (isInherited) this.#results = new Map();
  }

  get isInherited(): boolean {
    return this.#results !== undefined;
  }

  resultOf(step: string): CommitOk | undefined {
    const ok = this.#results?.get(step);
    if (ok !== undefined || this.#results?.has(step) !== true) return ok;
    throw new FsError('EIO', 'the session was lost while the commit was in flight; its outcome is unknown');
  }

  record(step: string, ok: CommitOk | undefined): void {
    if (!this.#isAnswered) this.keep(this.#table.add({ call: this.number, step, ok }), step, ok);
  }

  keep(record: IntentRecord, step: string, ok: CommitOk | undefined): void {
    this.#results?.set(step, ok);
    this.afterReply(() => this.#table.free(record));
  }

  afterReply(work: () => void): void {
    if (this.#isAnswered) work();
    else if (this.#afterReply === undefined) this.#afterReply = [work];
    else this.#afterReply.push(work);
  }

  answered(): void {
    if (this.#isAnswered) return;
    this.#isAnswered = true;
    if (this.#afterReply !== undefined) for (const work of this.#afterReply) work();
  }
}

/** The requests of the kernel that have no reply yet. */
export class Calls {
  readonly #table: IntentTable<ResultIntent>;
  readonly #requests: IntentTable<RequestIntent>;
  /** Those of earlier workers, until the front end has told which of them are open. */
  readonly #inherited = new Map<number, LoggedCall>();

  constructor(tables: Tables) {
    this.#table = tables.of('RESULT');
    this.#requests = tables.of('REQUEST');
    for (const { record, value } of this.#table.inherited()) {
      this.inherit(value.call).keep(record, value.step, value.ok);
    }
  }

  /** The call that an inherited record names. To be used before `resumed`. */
  inherit(number: number): LoggedCall {
    return getOrInsert(this.#inherited, number, () => new LoggedCall(this.#table, number, true));
  }

  /** `number` is unique among the requests of a mount, and the same for each worker. */
  begin(number: number): Call {
    const inherited = this.#inherited.size === 0 ? undefined : this.#inherited.get(number);
    if (inherited === undefined) return new LoggedCall(this.#table, number, false);
    this.#inherited.delete(number);
    inherited.isRepeated = true;
    return inherited;
  }

  /** Keeps the bytes of a request that leaves the inbox, until `freeRequest`. */
  keepRequest(bytes: Uint8Array): IntentRecord {
    return this.#requests.add({}, bytes);
  }

  freeRequest(record: IntentRecord | undefined): void {
    this.#requests.free(record);
  }

  /** The requests that earlier workers have kept. `bytes` are valid until the log changes. */
  *inheritedRequests(): Generator<{ record: IntentRecord; bytes: Uint8Array }> {
    for (const { record } of this.#requests.inherited()) {
      yield { record, bytes: this.#requests.payloadOf(record) };
    }
  }

  /**
   * The front end has begun all open requests of its predecessor. So the others have their reply.
   */
  resumed(): void {
    for (const call of this.#inherited.values()) call.answered();
    this.#inherited.clear();
  }
}

/** Runs `work` once the kernel has the reply, and at once if the request has no record. */
export function afterReply({ call }: Pick<OpContext, 'call'>, work: () => void): void {
  if (call === undefined) work();
  else call.afterReply(work);
}

/** For a side effect that may run twice. Its result must not pass for the request's. */
export const withoutCall = ({ caller, signal }: OpContext): OpContext => ({ caller, signal });
