import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import path from 'node:path';
import { newKeyFile } from '../../../src/admin/new-keys.ts';
import { untilConfined } from './confined-login.ts';
import { runRingfs, succeeds } from './run-ringfs.ts';
import { ServerGroup, ServerHandle } from './server-group.ts';
import { type Finished, until } from './test-cluster.ts';

export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** One character for each byte. */
  readonly bytes: string;
  readonly text: string;
}

export interface Asking {
  readonly method?: string;
  readonly token?: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Default: 0. */
  readonly gateway?: number;
}

/** One server with a key, and gateways with logins. The first gateway serves S3 and Redis too. */
export class PeopleSite {
  readonly group: ServerGroup;
  readonly #handles: ServerHandle[] = [];

  private constructor(group: ServerGroup) {
    this.group = group;
  }

  static async make(): Promise<PeopleSite> {
    return new PeopleSite(await ServerGroup.make(1, 4));
  }

  async start(gateways: 1 | 2): Promise<void> {
    const key = ['--key', this.file('cluster.key', newKeyFile(false))];
    this.#handles.push(this.group.start('s1', { flags: key }));
    await this.#handles[0]!.ready();
    for (let at = 0; at < gateways; at++) {
      const own = ['--id', `g${at}`, '--roles', 'gateway', '--servers', this.group.addresses(), ...key];
      const s3 = at === 0 ? ['--s3-listen', this.s3Address, '--redis-listen', this.redisAddress] : [];
      const http = ['--http-login', '--http-listen', this.#addressOf(at), '--log-format', 'json'];
      this.#handles.push(new ServerHandle([...own, ...http, ...s3], {}));
    }
    for (const handle of this.#handles) await handle.ready();
  }

  async close(): Promise<void> {
    for (const { child } of this.#handles) child.kill('SIGKILL');
    for (const { ended } of this.#handles) await ended;
    await this.group.close();
  }

  #addressOf(gateway: number): string {
    return this.group.address(`s${gateway + 2}`);
  }

  get origin(): string {
    return `http://${this.#addressOf(0)}`;
  }

  get s3Address(): string {
    return this.group.address('s4');
  }

  get redisAddress(): string {
    return this.group.address('s5');
  }

  get logs(): string {
    return this.#handles.map(({ stdout, stderr }) => stdout + stderr).join('');
  }

  /** Waits for a line of the audit log that has these fields. */
  audited(fields: Readonly<Record<string, string>>): Promise<Record<string, unknown>> {
    return until(`the audit log has ${JSON.stringify(fields)}`, () =>
      (this.logs.match(/^\{.*"audit".*\}$/gm) ?? [])
        .map((line): Record<string, unknown> => JSON.parse(line))
        .find((line) => Object.entries(fields).every(([name, value]) => line[name] === value)),
    );
  }

  file(name: string, text?: string): string {
    const at = path.join(this.group.root, name);
    if (text !== undefined) writeFileSync(at, text, { mode: 0o600 });
    return at;
  }

  flags(key = 'cluster.key'): string[] {
    return ['--servers', this.group.addresses(), '--key', this.file(key)];
  }

  /** A command of the administrator. */
  run(...args: string[]): Promise<Finished> {
    return runRingfs(...args, ...this.flags());
  }

  async ok(...args: string[]): Promise<string> {
    return await succeeds(...args, ...this.flags());
  }

  /** The token that a command prints. */
  async token(...args: string[]): Promise<string> {
    return (await this.ok('client', ...args)).trim();
  }

  /** Confines a name to its home, and waits until the gateways know that. */
  async confine(name: string, token: string): Promise<void> {
    await this.ok('client', 'set', name, '--path', `/home/${name}`);
    // The first handle is that of the server.
    for (let at = 0; at < this.#handles.length - 1; at++) {
      await untilConfined(`http://${this.#addressOf(at)}`, token, `/home/${name}`);
    }
  }

  /** Sends `target` as it is. fetch would resolve its dots. */
  ask(target: string, { method = 'GET', token, body, headers, gateway = 0 }: Asking = {}): Promise<Reply> {
    const [host, port] = this.#addressOf(gateway).split(':');
    const all = { ...headers, ...(token !== undefined && { authorization: `Bearer ${token}` }) };
    return new Promise((resolve, reject) => {
      const sent = request({ host, port, method, path: target, headers: all, agent: false }, (response) => {
        response.toArray().then((parts) => {
          const whole = Buffer.concat(parts);
          const { statusCode: status = 0, headers } = response;
          resolve({ status, headers, bytes: whole.toString('latin1'), text: whole.toString() });
        }, reject);
      });
      sent.on('error', reject).end(body);
    });
  }

  async done(target: string, asking: Asking): Promise<Reply> {
    const reply = await this.ask(target, asking);
    assert.ok(reply.status < 300, `${target}: ${reply.status} ${reply.text}`);
    return reply;
  }

  /** Waits until a gateway has learned of a change. */
  async answers(status: number, target: string, asking: Asking = {}): Promise<void> {
    await until(`${target} gives ${status}`, async () => (await this.ask(target, asking)).status === status);
  }
}
