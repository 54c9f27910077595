import { defined } from '../../../src/base/assert.ts';
import { LEVEL_MAX } from '../../../src/core/namespace/level.ts';
import type { Principal } from '../../../src/core/rules/access.ts';
import type { Hello, HelloReply, MetaReply, MetaRequest, Recall } from '../../../src/gen/ringfs/v1/meta.ts';
import {
  Command,
  type CommitResult,
  type Op,
  type Precondition,
} from '../../../src/gen/ringfs/v1/namespace.ts';
import type { RpcAcceptor, RpcPeer, RpcStreamHandler } from '../../../src/ports/rpc.ts';

export type RequestBody = NonNullable<MetaRequest['body']>;
export type ReplyBody = NonNullable<MetaReply['body']>;

/** A message as it was when the server put it on the stream. */
export interface Arrived {
  readonly push: boolean;
  readonly body: ReplyBody;
}

export interface CommitFields {
  readonly login?: string;
  readonly sequence?: number;
  readonly session?: number;
  readonly ackedBelow?: number;
  readonly preconditions?: Precondition[];
}

let streams = 0;
/** Nonces of all opened sessions, for stubs that resume one. */
const NONCES = new Map<number, Uint8Array>();

/** The nonce that opened `session`; zeros if no stub opened it. */
export const nonceOf = (session: number): Uint8Array => NONCES.get(session) ?? new Uint8Array(16);

/** A hello and a report tell the level of this release, unless they have the field `levelMax`. */
const withLevel = (body: RequestBody): RequestBody =>
  body?.$case === 'hello' || body?.$case === 'blockNodeReport'
    ? ({ ...body, value: { levelMax: LEVEL_MAX, ...body.value } } as RequestBody)
    : body;

/**
 * The client's end of one stream of a MetaServer, without a network. `log` has the received
 * messages in stream order.
 */
export class StubMetaClient implements RpcPeer<MetaReply> {
  readonly remote: string;
  readonly log: Arrived[] = [];
  readonly handler: RpcStreamHandler<MetaRequest, MetaReply>;
  /** Acknowledges recalls at once, as a client does. */
  autoAck = true;
  /** The answer to queries for open inodes. Undefined: no answer. */
  openInodes: Set<number> | undefined = new Set();
  /** What its hello announces. */
  abilities: Pick<Hello, 'worksAhead' | 'lends' | 'takesFiles' | 'takesTurns'> = {};
  open = true;
  session = 0;
  sequence = 0;

  readonly principal?: Principal;

  /** `principal`: as the certificate of the client names it. */
  constructor(accept: RpcAcceptor<MetaRequest, MetaReply>, principal?: Principal) {
    this.remote = `client-${++streams}`;
    if (principal !== undefined) this.principal = principal;
    this.handler = accept(this);
  }

  push(body: ReplyBody): void {
    if (!this.open) return;
    this.log.push({ push: true, body: structuredClone(body) });
    if (body.$case === 'recall' && this.autoAck) this.ack(body.value);
    if (body.$case === 'recallCredit') {
      void this.handler.onRequest({
        $case: 'returnCredit',
        value: { round: body.value.round, committed: true },
      });
    }
    if (body.$case === 'openInodesQuery' && this.openInodes !== undefined) {
      const open = body.value.inos.filter((ino) => this.openInodes?.has(ino));
      this.send({ $case: 'openInodesReply', value: { queryId: body.value.queryId, open } });
    }
  }

  /** The server ends the stream. */
  close(): void {
    this.open = false;
  }

  /** The client, or the network, ends the stream. */
  break(): void {
    this.open = false;
    this.handler.onClose();
  }

  ack(recall: Recall): void {
    this.send({ $case: 'recallAck', value: { recallId: recall.recallId } });
  }

  send(body: RequestBody): void {
    void this.handler.onRequest(body).then((reply) => {
      if (reply !== undefined) throw new Error(`a reply to a one-way message: ${reply.$case}`);
    });
  }

  async call(body: RequestBody): Promise<ReplyBody> {
    const reply = defined(await this.handler.onRequest(withLevel(body)), 'reply');
    // The transport encodes the reply at this point. Later changes of the object are not sent.
    const sent = structuredClone(reply);
    if (this.open) this.log.push({ push: false, body: sent });
    return sent;
  }

  /** Returns the reply. Throws if it is of another kind than `expected`. */
  async ask<C extends ReplyBody['$case']>(
    body: RequestBody,
    expected: C,
  ): Promise<Extract<ReplyBody, { $case: C }>['value']> {
    const reply = await this.call(body);
    if (reply.$case !== expected) throw new Error(`${expected} expected: ${JSON.stringify(reply)}`);
    return reply.value as never;
  }

  async hello(session = 0, clusterId = ''): Promise<HelloReply> {
    const nonce = NONCES.get(session) ?? new Uint8Array(16).fill(streams % 256);
    if (session === 0) nonce[0] = streams >> 8;
    const value = { ...this.abilities, session, nonce, client: this.remote, clusterId, observer: false };
    const reply = await this.ask({ $case: 'hello', value }, 'hello');
    this.session = reply.session;
    NONCES.set(reply.session, nonce);
    return reply;
  }

  observe(): Promise<HelloReply> {
    const nonce = new Uint8Array(0);
    return this.ask(
      { $case: 'hello', value: { session: 0, nonce, client: this.remote, clusterId: '', observer: true } },
      'hello',
    );
  }

  async ping(): Promise<boolean> {
    return (await this.ask({ $case: 'ping', value: {} }, 'ping')).leaseValid;
  }

  /** A commit request with these ops. */
  commitRequest(ops: Op[], fields: CommitFields = {}): RequestBody {
    const value = {
      login: fields.login,
      session: fields.session ?? this.session,
      sequence: fields.sequence ?? ++this.sequence,
      ackedBelow: fields.ackedBelow ?? 0,
      time: { sec: 1_700_000_000, nsec: 0 },
      preconditions: fields.preconditions ?? [],
      ops,
    };
    return {
      $case: 'commit',
      value: { command: Command.encode({ body: { $case: 'commit', value } }).finish() },
    };
  }

  commit(ops: Op[], fields: CommitFields = {}): Promise<CommitResult> {
    return this.ask(this.commitRequest(ops, fields), 'commit');
  }

  get recalls(): Recall[] {
    return this.log.flatMap(({ body }) => (body.$case === 'recall' ? [body.value] : []));
  }

  /** The directories and files of all grants so far. */
  get delegated(): number[] {
    return this.log
      .flatMap(({ body }) =>
        body.$case === 'granted' ? [...body.value.delegations, ...body.value.files] : [],
      )
      .map(({ ino }) => ino);
  }

  get queries(): number[][] {
    return this.log.flatMap(({ body }) => (body.$case === 'openInodesQuery' ? [body.value.inos] : []));
  }
}

/** The inode that op `i` of a commit made or changed. Throws if the commit failed. */
export function inoOf(result: CommitResult, i = 0): number {
  if (result.body?.$case !== 'ok') throw new Error(`the commit failed: ${JSON.stringify(result)}`);
  return defined(result.body.value.results[i], 'result').ino;
}

/** The version of the first inode that a commit changed; throws when the commit failed. */
export function versionIn(result: CommitResult | undefined): number {
  if (result?.body?.$case !== 'ok') throw new Error(`the commit failed: ${JSON.stringify(result)}`);
  return defined(result.body.value.touched[0]?.attr, 'changed inode').version;
}
