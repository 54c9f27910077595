import { afterEach, beforeEach } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { Files } from '../../../src/client/files/files.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import type { TokenRights } from '../../../src/protocols/http/login.ts';
import { basic, DavClient } from './dav-client.ts';
import { GatewayFixture } from './gateway-fixture.ts';

export const ALICE = { uid: 1001, gid: 1001 };
/** A further group of all persons. */
export const STAFF = 2000;

/**
 * A new gateway with logins for each test of a suite. A token is `NAME-token`. `alice` and `bob`
 * have owners of their own, `guest` may only read, `carol` reaches only /home, and `admin` all.
 */
export class DavFixture {
  gateway!: GatewayFixture;
  /** The tree, as another client has it. */
  files!: Files;
  alice!: DavClient;
  readonly #rights = new Map<string, TokenRights>();
  #others: GatewayFixture[] = [];

  /** With `isChecked`, the owners have only the permissions of their users. */
  constructor({ isChecked = false } = {}) {
    beforeEach(async () => {
      this.gateway = await this.#start();
      const { meta, vfs } = this.gateway.other;
      this.files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
      await this.files.mkdir('/home');
      const root = (await this.files.stat('/home')).ino as Ino;
      const people = {
        alice: { owner: ALICE },
        bob: { owner: { uid: 1002, gid: 1002 } },
        carol: { owner: { uid: 1003, gid: 1003 }, root },
        guest: { readOnly: true },
        admin: {},
      };
      for (const [name, rights] of Object.entries(people)) {
        this.#rights.set(`${name}-token`, {
          name,
          readOnly: false,
          owner: undefined,
          identity:
            isChecked && 'owner' in rights
              ? identityOf(rights.owner.uid, rights.owner.gid, [STAFF])
              : undefined,
          root: undefined,
          ...rights,
        });
      }
      this.alice = this.as('alice');
    });
    afterEach(async () => {
      for (const gateway of [this.gateway, ...this.#others]) await gateway.close();
      this.#others = [];
    });
  }

  #start(): Promise<GatewayFixture> {
    const tokens = { find: (token: string) => Promise.resolve(this.#rights.get(token)) };
    return GatewayFixture.start({ hosts: ['files.example'] }, tokens);
  }

  as(name: string, headers: Readonly<Record<string, string>> = {}, gateway = this.gateway): DavClient {
    return new DavClient(gateway.port, { ...basic(name, `${name}-token`), ...headers });
  }

  revoke(name: string): void {
    this.#rights.delete(`${name}-token`);
  }

  /** Another gateway of the same cluster. */
  async secondGateway(): Promise<GatewayFixture> {
    const second = await this.#start();
    const { meta, vfs } = this.gateway.cluster.mount();
    second.gateway.serve({ meta, files: vfs });
    this.#others.push(second);
    return second;
  }

  /** Owner, group and mode. */
  async traits(path: string): Promise<string> {
    const { uid, gid, mode } = await this.files.stat(path);
    return `${uid}:${gid} ${mode.toString(8)}`;
  }

  async names(path = '/'): Promise<string[]> {
    const names: string[] = [];
    for await (const { name } of this.files.list(path)) names.push(name);
    return names;
  }
}
