import { EMPTY_BYTES } from '../../base/bytes.ts';
import { msOfInstant } from '../../base/instant.ts';
import type { Random } from '../../base/random.ts';
import { asPerson } from '../../client/files/person/as-person.ts';
import type { Tree } from '../../client/files/tree.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { ScriptEngine } from '../../ports/script-engine.ts';
import type { ByteConnection } from '../../ports/tcp.ts';
import { isAdministrator, type TokenRights } from '../http/login.ts';
import type { Authenticator } from './authenticator.ts';
import { commandInfo } from './commands/command-info.ts';
import type { ServerFacts } from './commands/connection.ts';
import { Eviction } from './eviction.ts';
import { Counters, info } from './info.ts';
import {
  BUFFERED_BYTES_MAX,
  COMMANDS_PER_RUN_MAX,
  DATABASES,
  HTTP_WARNING_INTERVAL_MS,
  REQUEST_BYTES_MAX,
  REQUEST_BYTES_MAX_UNKNOWN,
} from './limits.ts';
import { Listings } from './listings.ts';
import { Logins, type LoginsComponents, type Opened } from './logins.ts';
import type { RedisStats } from './redis-metrics.ts';
import { isHttp } from './resp/http-words.ts';
import { encodeReply, ReplyError } from './resp/reply.ts';
import { ProtocolError, type Request, RequestParser } from './resp/request-parser.ts';
import { ScriptCache } from './scripts/script-cache.ts';
import { type Answer, Session, type SessionComponents } from './session.ts';
import { CommandQueue } from './store/command-queue.ts';
import { Databases, type Owner } from './store/databases.ts';
import { OwnChanges } from './store/own-changes.ts';
import type { ViewComponents } from './store/view.ts';
import { Sweep } from './sweep.ts';

export interface RedisServiceOptions {
  /** Directory of the databases in the file tree. */
  readonly root: string;
  readonly owner: Owner;
  readonly version: string;
  /** Bytes of the keys and values of each database. Undefined: no limit. */
  readonly memoryBytesMax?: number | undefined;
  /** Other machines reach the port, so each client needs a password or a token. */
  readonly isPublic?: boolean | undefined;
}

export interface RedisServiceComponents {
  readonly tree: Tree;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly authenticator: Authenticator;
  readonly scripts: ScriptEngine;
  /** Undefined: no client logs in with a token. */
  readonly logins?: LoginsComponents | undefined;
}

/**
 * The key-value store: files of the cluster behind the Redis protocol. A key is a file, and its
 * value the content. So mounts and all other protocols see the same data.
 */
export class RedisService {
  readonly #c: RedisServiceComponents;
  readonly #options: RedisServiceOptions;
  readonly #session: SessionComponents;
  readonly #logins: Logins<SessionComponents> | undefined;
  readonly #startedMs: number;
  readonly queue: CommandQueue;
  readonly listings: Listings;
  readonly store: ViewComponents;
  readonly #eviction: Eviction | undefined;
  readonly #counters = new Counters();
  #connections = 0;
  #bufferedBytes = 0;
  #warnedOfHttpMs = Number.NEGATIVE_INFINITY;

  constructor(components: RedisServiceComponents, options: RedisServiceOptions) {
    const { tree, random } = components;
    this.#c = components;
    this.#options = options;
    this.#startedMs = msOfInstant(tree.meta.now());
    const { logins } = components;
    this.#logins = logins && new Logins(logins, (rights) => this.#partsOf(rights));
    const databases = new Databases(tree, options.root, options.owner);
    const { memoryBytesMax } = options;
    if (memoryBytesMax !== undefined) this.#eviction = new Eviction(memoryBytesMax);
    const own = new OwnChanges();
    this.store = { tree, databases, own, eviction: this.#eviction };
    this.queue = new CommandQueue(this.store, components.timers);
    this.listings = new Listings(this.store, random);
    const { queue, listings } = this;
    const scripts = new ScriptCache(components.scripts);
    const server = this.#facts(scripts, listings);
    const counters = this.#counters;
    this.#session = {
      queue,
      files: tree.files,
      own,
      listings,
      counters,
      scripts,
      server,
      isAdministrator: true,
    };
  }

  /** The search for expired keys in the databases of the gateway. It is not started yet. */
  newSweep(): Sweep {
    const { timers, logger } = this.#c;
    return new Sweep({ ...this.store, ...this.#session, timers, logger, eviction: this.#eviction });
  }

  /**
   * Each token has a queue of its own, so no batch mixes the rights of two. The queues treat each
   * other like those of other gateways.
   */
  #partsOf(rights: TokenRights): Opened<SessionComponents> {
    const { timers } = this.#c;
    const { identity, root, readOnly } = rights;
    const below = { ...this.#c.tree, ...(root !== undefined && { root }) };
    const tree = identity === undefined ? below : asPerson(below, identity);
    const databases = new Databases(tree, this.#options.root, this.#options.owner, rights);
    const [own, mayAll] = [new OwnChanges(), isAdministrator(rights)];
    const eviction = root === undefined ? this.#eviction : undefined;
    const store = { tree, databases, own, readOnly, eviction };
    const queue = new CommandQueue(store, timers, this.queue);
    const listings = new Listings(store, this.#c.random, mayAll ? undefined : queue);
    const { scripts, counters } = this.#session;
    // The gateway's sweep does not reach the databases below a path. Refusals are normal here.
    const debug = this.#c.logger.debug.bind(this.#c.logger);
    const logger = { debug, warn: debug };
    const sweep = new Sweep({ tree, timers, logger, queue, listings, databases, counters });
    if (root !== undefined && !readOnly) sweep.start();
    const [files, server] = [readOnly ? undefined : tree.files, this.#facts(scripts, listings)];
    return {
      parts: { queue, files, own, listings, counters, scripts, server, isAdministrator: mayAll },
      stop: () => sweep.stop(),
    };
  }

  /** Ends all logins with tokens. */
  async stop(): Promise<void> {
    await this.#logins?.stop();
  }

  stats(): RedisStats {
    return { ...this.queue.stats(), connections: this.#connections, bufferedBytes: this.#bufferedBytes };
  }

  /** The commands of a new connection. */
  open({ peer, refusal }: Pick<ByteConnection, 'peer' | 'refusal'> = { peer: '' }): Session {
    const needsLogin =
      this.#c.authenticator.required || this.#options.isPublic === true || refusal !== undefined;
    return new Session(this.#session, { id: ++this.#counters.connections, peer, needsLogin });
  }

  /** Serves one connection until it ends, or until its token does. */
  async serve(connection: ByteConnection): Promise<void> {
    const session = this.open(connection);
    await Promise.race([this.#serve(connection, session), session.revoked]);
  }

  async #serve(connection: ByteConnection, session: Session): Promise<void> {
    const parser = new RequestParser();
    this.#connections++;
    let buffered = 0;
    const count = (): void => {
      const now = parser.bufferedBytes + session.queuedBytes;
      this.#bufferedBytes += now - buffered;
      buffered = now;
    };
    try {
      for await (const requests of requestsOf(connection, parser, session)) {
        count();
        if (this.#bufferedBytes > BUFFERED_BYTES_MAX && buffered > REQUEST_BYTES_MAX_UNKNOWN) {
          throw new ProtocolError('the gateway has no memory for more large requests; try again later');
        }
        const http = requests.findIndex(isHttp);
        await this.#answer(connection, session, http < 0 ? requests : requests.slice(0, http));
        count();
        if (session.ended) return;
        if (http >= 0) return this.#warnOfHttp(connection);
      }
    } catch (thrown) {
      if (!(thrown instanceof ProtocolError)) throw thrown;
      this.#c.logger.info(
        { peer: connection.peer, reason: thrown.message },
        'a client broke the Redis protocol',
      );
      const error = new ReplyError(`ERR Protocol error: ${thrown.message}`);
      await connection.write(encoded([{ reply: error, protocol: 2 }]));
    } finally {
      session.close();
      this.#connections--;
      this.#bufferedBytes -= buffered;
    }
  }

  #warnOfHttp({ peer }: ByteConnection): void {
    const nowMs = msOfInstant(this.#c.tree.meta.now());
    if (Math.abs(nowMs - this.#warnedOfHttpMs) < HTTP_WARNING_INTERVAL_MS) return;
    this.#warnedOfHttpMs = nowMs;
    this.#c.logger.warn(
      { peer },
      'an HTTP request to the Redis port was refused; a web page may have sent it',
    );
  }

  async #answer(connection: ByteConnection, session: Session, requests: readonly Request[]): Promise<void> {
    for (let i = 0; i < requests.length && !session.ended; i += COMMANDS_PER_RUN_MAX) {
      const answers = await session.run(requests.slice(i, i + COMMANDS_PER_RUN_MAX));
      await connection.write(encoded(answers));
    }
  }

  #facts(scripts: ScriptCache, listings: Listings): ServerFacts {
    const { authenticator, tree } = this.#c;
    const nowMs = (): number => msOfInstant(tree.meta.now());
    const [startedMs, logins] = [this.#startedMs, this.#logins];
    const settings = {
      databases: String(DATABASES),
      appendonly: 'yes',
      appendfsync: 'always',
      save: '',
      maxmemory: String(this.#options.memoryBytesMax ?? 0),
      'maxmemory-policy': this.#eviction === undefined ? 'noeviction' : 'allkeys-lru',
    };
    const lasting = {
      version: this.#options.version,
      counters: this.#counters,
      settings,
      keyspace: (database: number) => listings.keyspace(database),
    };
    return {
      authenticator,
      logIn: logins && ((...args) => logins.find(...args)),
      nowMs,
      info: (sections) =>
        info(
          { ...lasting, uptimeMs: nowMs() - startedMs, stats: this.stats(), scripts: scripts.size },
          sections,
        ),
      settings,
      commands: commandInfo(),
    };
  }
}

/** The requests that arrive together. An AUTH among them raises the limit of the next ones. */
async function* requestsOf(
  { input }: ByteConnection,
  parser: RequestParser,
  session: Session,
): AsyncGenerator<Request[], void> {
  const bytesMax = (): number => (session.allowed ? REQUEST_BYTES_MAX : REQUEST_BYTES_MAX_UNKNOWN);
  for await (const data of input) {
    yield parser.push(data, bytesMax());
    while (parser.stopped) yield parser.push(EMPTY_BYTES, bytesMax());
  }
}

/** Small parts are joined, because each part costs the socket more than its bytes. */
function encoded(answers: readonly Answer[]): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (const { reply, protocol } of answers) encodeReply(reply, protocol, parts);
  const joined: Uint8Array[] = [];
  let small: Uint8Array[] = [];
  for (const part of parts) {
    if (part.length <= JOINED_BYTES_MAX) {
      small.push(part);
      continue;
    }
    joined.push(Buffer.concat(small), part);
    small = [];
  }
  return small.length > 0 ? [...joined, Buffer.concat(small)] : joined;
}

const JOINED_BYTES_MAX = 16 * 1024;
