import { readFileSync, statSync } from 'node:fs';
import { isLoopback } from '../../base/address.ts';
import { decodeTextFile, UNDECODED } from '../../base/text-file.ts';
import type { Tree } from '../../client/files/tree.ts';
import type { Certificate } from '../../io/http/http-server.ts';
import { LuaEngine } from '../../io/lua/lua-engine.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { TcpServer } from '../../io/tcp/tcp-server.ts';
import type { UserGate } from '../../io/tcp/user-gate.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { MetricFamily } from '../../ports/metrics.ts';
import type { ByteConnection } from '../../ports/tcp.ts';
import { type Authenticator, NO_AUTHENTICATION } from '../../protocols/redis/authenticator.ts';
import { REDIS_CONNECTIONS_MAX } from '../../protocols/redis/limits.ts';
import type { LoginsComponents } from '../../protocols/redis/logins.ts';
import { redisMetrics } from '../../protocols/redis/redis-metrics.ts';
import { RedisService } from '../../protocols/redis/redis-service.ts';
import type { Owner } from '../../protocols/redis/store/databases.ts';
import type { Sweep } from '../../protocols/redis/sweep.ts';
import { CliError } from '../../text/cli-error.ts';
import { warn } from '../../text/terminal-text.ts';
import { listenOn } from '../listen-on.ts';
import { sameSecret } from './same-secret.ts';

/** The first line of these documents is the same in all of their kind, so others can guess it. */
const DOCUMENT = /^(\{\\rtf|%PDF-)/;

export interface RedisListenerOptions {
  readonly listen: string;
  readonly passwordFile: string | undefined;
  /** Directory of the databases in the tree. */
  readonly root: string;
  /** Bytes of the keys and values of each database. Undefined: no limit. */
  readonly memoryBytesMax: number | undefined;
  /** Greatest age of the answers to clients that have sent READONLY. */
  readonly staleMsMax: number;
}

interface RedisListenerComponents {
  readonly logger: Logger;
  readonly timers: Timers;
  /** Undefined: every user may connect. */
  readonly gate: UserGate | undefined;
  /** Undefined: the gateway has no login for tokens. */
  readonly logins: LoginsComponents | undefined;
}

const LOADING = new TextEncoder().encode('-LOADING the gateway is looking for its cluster\r\n');

/** The key-value store of a gateway, with the adapters of this machine. */
export class RedisListener {
  readonly #c: RedisListenerComponents;
  readonly #options: RedisListenerOptions & { readonly owner: Owner; readonly version: string };
  readonly #server: TcpServer;
  readonly #scripts: LuaEngine;
  #authenticator: Authenticator = NO_AUTHENTICATION;
  #service: RedisService | undefined;
  #sweep: Sweep | undefined;

  constructor(
    components: RedisListenerComponents,
    options: RedisListenerOptions & { readonly owner: Owner; readonly version: string },
    certificate: Certificate | undefined,
  ) {
    this.#c = components;
    this.#options = options;
    this.#scripts = new LuaEngine(components.timers);
    const handler = (connection: ByteConnection): Promise<void> => this.#accept(connection);
    this.#server = new TcpServer(components, handler, { connectionsMax: REDIS_CONNECTIONS_MAX, certificate });
  }

  /** For new connections of a listener that was made with a certificate. */
  setCertificate(certificate: Certificate): void {
    this.#server.setCertificate(certificate);
  }

  /** Throws CliError. */
  async listen(): Promise<void> {
    const { listen, passwordFile } = this.#options;
    if (passwordFile !== undefined) this.#authenticator = passwordFrom(passwordFile);
    await listenOn(this.#server, listen, 'Redis clients', '--redis-listen');
  }

  /** The cluster was found. */
  serve(tree: Tree): void {
    const { logger, timers, logins } = this.#c;
    const options = { ...this.#options, isPublic: !isLoopback(this.#options.listen) };
    const components = { tree, logger, logins, random: systemRandom, authenticator: this.#authenticator };
    const service = new RedisService({ ...components, timers, scripts: this.#scripts }, options);
    this.#service = service;
    this.#sweep = service.newSweep();
    this.#sweep.start();
  }

  metrics(): readonly MetricFamily[] {
    return redisMetrics(this.#service?.stats());
  }

  async stop(): Promise<void> {
    await this.#server.close();
    await this.#service?.stop();
    await this.#sweep?.stop();
    await this.#scripts.close();
  }

  async #accept(connection: ByteConnection): Promise<void> {
    // Redis refuses with this word in its protected mode. With a login, the user needs a token.
    if (connection.refusal !== undefined && this.#c.logins === undefined) {
      return await connection.write([Buffer.from(`-DENIED ${connection.refusal}\r\n`)]);
    }
    if (this.#service === undefined) return await connection.write([LOADING]);
    await this.#service.serve(connection);
  }
}

/** The first line of the file is the password of the user `default`. Throws CliError. */
function passwordFrom(file: string): Authenticator {
  const password = passwordIn(file);
  const check = (user: string, given: Uint8Array): boolean =>
    sameSecret(given, password) && user === 'default';
  return { required: true, check };
}

/** The first line of `file`. Blanks are part of a password. Throws CliError. */
export function passwordIn(file: string): string {
  const [password = ''] = privateText(file).split('\n', 1);
  if (password === '') throw new CliError(`${file} has no password in its first line`, 'write one there');
  if (password.includes(UNDECODED) || DOCUMENT.test(password)) {
    const cause = DOCUMENT.test(password) ? 'rich text or PDF' : 'not UTF-8';
    throw new CliError(`no password in ${file}: it is ${cause}`, 'save it as plain text in UTF-8');
  }
  if (password.trim() !== password) {
    warn(`the password in ${file} begins or ends with a blank, which is part of it`);
  }
  return password;
}

function privateText(file: string): string {
  try {
    if ((statSync(file).mode & 0o077) === 0) return decodeTextFile(readFileSync(file), () => true);
  } catch (error) {
    throw new CliError(
      `cannot read the password file: ${(error as Error).message}`,
      'correct --redis-password-file',
    );
  }
  throw new CliError(`other users may read the password in ${file}`, `run: chmod 600 ${file}`);
}
