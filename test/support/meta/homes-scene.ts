import assert from 'node:assert/strict';
import { errnoName } from '../../../src/base/errno.ts';
import { formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import { type Attr, type ClientRights, Command, type Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { ReplyBody, RequestBody } from '../../../src/server/meta/requests/context.ts';
import { acl } from '../namespace/acls.ts';
import * as op from '../namespace/namespace-ops.ts';
import { leaderFixture, type MetaServerFixture } from './meta-server-fixture.ts';
import { inoOf, type StubMetaClient } from './stub-meta-client.ts';

export const [ALICE, BOB, STAFF, WHEEL] = [1001, 1002, 50, 60];

export const PERSON: Partial<ClientRights> = { squash: { uid: ALICE, gid: ALICE }, groups: { all: [STAFF] } };
export const MACHINE: Partial<ClientRights> = { rootSquash: true };

export const accessList = (ino: number, text: string): Op =>
  op.setXattr(ino, 'system.posix_acl_access', formatAcl(acl(text)));

/** `ok`, or the name of the error in a reply. */
export function outcomeOf(reply: ReplyBody): string {
  if (reply.$case === 'error') return errnoName(reply.value.errno);
  const body = reply.$case === 'commit' ? reply.value.body : undefined;
  return body?.$case === 'rejected' ? errnoName(body.value.errno) : 'ok';
}

/** A leader, a client that is root, and one with a squashed key that checks nothing itself. */
export class HomesScene {
  readonly fixture: MetaServerFixture;
  readonly root: StubMetaClient;
  readonly liar: StubMetaClient;
  readonly #inos = new Map([['', 1]]);

  private constructor(fixture: MetaServerFixture, root: StubMetaClient, liar: StubMetaClient) {
    this.fixture = fixture;
    this.root = root;
    this.liar = liar;
  }

  static async with(rights: Partial<ClientRights>, given?: MetaServerFixture): Promise<HomesScene> {
    const fixture = given ?? (await leaderFixture());
    return new HomesScene(fixture, await fixture.client(false), await fixture.clientWith(rights));
  }

  ino(path: string): number {
    return this.#inos.get(path) ?? assert.fail(`no ${path}`);
  }

  /** Makes a directory for a path with a slash at its end. A file has its path as its content. */
  async make(path: string, mode: number, uid: number, gid = uid): Promise<number> {
    const names = path.split('/').filter(Boolean);
    const type = path.endsWith('/') ? op.DIR : op.REG;
    const parent = this.ino(names.slice(0, -1).join('/'));
    const ino = inoOf(
      await this.root.commit([op.makeNode(parent, names.at(-1)!, type | mode, { uid, gid })]),
    );
    if (type === op.REG) await this.root.commit([op.write(ino, [op.inline(0, path)])]);
    this.#inos.set(names.join('/'), ino);
    return ino;
  }

  async attr(ino: number): Promise<Attr> {
    return (await this.root.ask({ $case: 'getAttr', value: { ino } }, 'getAttr')).attr!;
  }

  async ask(body: RequestBody): Promise<string> {
    return outcomeOf(await this.liar.call(body));
  }

  commit(...ops: Op[]): Promise<string> {
    return this.ask(this.liar.commitRequest(ops));
  }

  /** Gives the liar a delegation, and returns the first inode number that it has reserved. */
  async reserve(directory: number): Promise<number> {
    const body = { $case: 'delegate' as const, value: { session: this.liar.session, inos: [directory] } };
    const { outcome } = await this.fixture.replica.proposeAndRead(Command.encode({ body }).finish());
    return outcome.granted!.inos!.next;
  }

  /** Sends each operation as one change. Returns the outcome of each, or that of the request. */
  async batch(ops: readonly Op[], after = 0): Promise<string[]> {
    const { liar } = this;
    const changes = ops.map((each) => ({ time: { sec: 1, nsec: 0 }, ops: [each] }));
    const numbers = { session: liar.session, sequence: ++liar.sequence, ackedBelow: 0, after };
    const value = { ...numbers, reliesOn: [], changes, giveBack: [], giveBackAll: true };
    const command = Command.encode({ body: { $case: 'batch', value } }).finish();
    const reply = await liar.call({ $case: 'commit', value: { command } });
    if (reply.$case !== 'commit') return [outcomeOf(reply)];
    const { body } = reply.value;
    if (body?.$case !== 'batch') return [String(body?.$case)];
    const failed = new Map(body.value.failures.map(({ change, errno }) => [change, errnoName(errno)]));
    return ops.map((_, at) => failed.get(at) ?? 'ok');
  }
}
