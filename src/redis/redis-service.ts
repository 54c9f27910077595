import { msOfInstant } from '../base/instant.ts';
import type { Random } from '../base/random.ts';
import type { BlockService } from '../ports/block-service.ts';
import type { Logger } from '../ports/logger.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { ByteConnection } from '../ports/tcp.ts';
import type { Authenticator } from './authenticator.ts';
import type { ServerFacts } from './commands/connection.ts';
import { commandInfo } from './commands/table.ts';
import { Eviction } from './eviction.ts';
import {
  BUFFERED_BYTES_MAX,
  COMMANDS_PER_RUN_MAX,
  DATABASES,
  HTTP_WARNING_INTERVAL_MS,
  REQUEST_BYTES_MAX,
  REQUEST_BYTES_MAX_UNKNOWN,
} from './limits.ts';
import { Listings } from './listings.ts';
import type { RedisStats } from './redis-metrics.ts';
import { isHttp } from './resp/http-words.ts';
import { encodeReply, ReplyError } from './resp/reply.ts';
import { ProtocolError, type Request, RequestParser } from './resp/request-parser.ts';
import { type Answer, Session, type SessionComponents } from './session.ts';
import { CommandQueue } from './store/command-queue.ts';
import { ContentStore } from './store/content.ts';
import { Databases, type Owner } from './store/databases.ts';
import type { ViewComponents } from './store/view.ts';

/** The Redis version whose commands and replies are followed. Client libraries ask for it. */
const REDIS_VERSION = '7.4.0';

export interface RedisServiceOptions {
  /** Directory of the databases in the file tree. */
  readonly root: string;
  readonly owner: Owner;
  readonly version: string;
  /** Bytes of the keys and values of each database. Undefined: no limit. */
  readonly memoryBytesMax?: number | undefined;
}

export interface RedisServiceComponents {
  readonly meta: MetaService;
  readonly blocks: BlockService;
  readonly random: Random;
  readonly logger: Logger;
  readonly authenticator: Authenticator;
}

/**
 * The key-value store: files of the cluster behind the Redis protocol. A key is a file, and its
 * value the content. So every other door to the cluster sees the same data.
 */
export class RedisService {
  readonly #c: RedisServiceComponents;
  readonly #options: RedisServiceOptions;
  readonly #session: SessionComponents;
  /** For the search for expired keys. */
  readonly store: ViewComponents;
  readonly queue: CommandQueue;
  readonly listings: Listings;
  readonly eviction: Eviction | undefined;
  #connections = 0;
  #lastConnection = 0;
  #bufferedBytes = 0;
  #warnedOfHttpMs = Number.NEGATIVE_INFINITY;

  constructor(components: RedisServiceComponents, options: RedisServiceOptions) {
    const { meta, blocks, random } = components;
    this.#c = components;
    this.#options = options;
    const databases = new Databases(meta, options.root, options.owner);
    const contents = new ContentStore(meta, blocks);
    const { memoryBytesMax } = options;
    if (memoryBytesMax !== undefined) this.eviction = new Eviction(memoryBytesMax);
    this.store = { meta, databases, contents, eviction: this.eviction };
    this.queue = new CommandQueue(this.store);
    this.listings = new Listings(this.store, random);
    this.#session = { queue: this.queue, contents, listings: this.listings, server: this.#facts() };
  }

  stats(): RedisStats {
    return { ...this.queue.stats(), connections: this.#connections, bufferedBytes: this.#bufferedBytes };
  }

  /** The commands of a new connection. */
  open(): Session {
    return new Session(this.#session, ++this.#lastConnection);
  }

  /** Serves one connection until it ends. */
  async serve(connection: ByteConnection): Promise<void> {
    const session = this.open();
    const parser = new RequestParser();
    this.#connections++;
    let buffered = 0;
    try {
      for await (const data of connection.input) {
        const requests = parser.push(data, session.allowed ? REQUEST_BYTES_MAX : REQUEST_BYTES_MAX_UNKNOWN);
        this.#bufferedBytes += parser.bufferedBytes - buffered;
        buffered = parser.bufferedBytes;
        if (this.#bufferedBytes > BUFFERED_BYTES_MAX && buffered > REQUEST_BYTES_MAX_UNKNOWN) {
          throw new ProtocolError('the gateway has no memory for more large requests; try again later');
        }
        const http = requests.findIndex(isHttp);
        await this.#answer(connection, session, http < 0 ? requests : requests.slice(0, http));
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
      this.#connections--;
      this.#bufferedBytes -= buffered;
    }
  }

  #warnOfHttp({ peer }: ByteConnection): void {
    const nowMs = msOfInstant(this.#c.meta.now());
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

  #facts(): ServerFacts {
    const { authenticator, meta } = this.#c;
    const commands = commandInfo();
    return {
      version: REDIS_VERSION,
      authenticationRequired: () => authenticator.required,
      authenticate: (user, password) => authenticator.check(user, password),
      nowMs: () => msOfInstant(meta.now()),
      info: (section) => this.#info(section),
      settings: () => ({
        databases: String(DATABASES),
        appendonly: 'yes',
        appendfsync: 'always',
        save: '',
        maxmemory: String(this.#options.memoryBytesMax ?? 0),
        'maxmemory-policy': this.eviction === undefined ? 'noeviction' : 'allkeys-lru',
      }),
      commands: () => commands,
    };
  }

  async #info(wanted: string): Promise<string> {
    const { connections, commands, commits, retries } = this.stats();
    const sizes = await Promise.all(Array.from({ length: DATABASES }, (_, i) => this.listings.size(i)));
    const sections: Readonly<Record<string, Readonly<Record<string, string | number>>>> = {
      server: {
        redis_version: REDIS_VERSION,
        redis_mode: 'standalone',
        ringfs_version: this.#options.version,
      },
      clients: { connected_clients: connections },
      persistence: { loading: 0, aof_enabled: 1 },
      stats: { queued_commands: commands, commits, commit_retries: retries },
      replication: { role: 'master', connected_slaves: 0 },
      keyspace: Object.fromEntries(
        sizes.flatMap((size, i) => (size === 0 ? [] : [[`db${i}`, `keys=${size},expires=0,avg_ttl=0`]])),
      ),
    };
    const all = ['', 'all', 'default', 'everything'].includes(wanted);
    return Object.entries(sections)
      .filter(([name]) => all || name === wanted)
      .map(([name, fields]) => {
        const lines = Object.entries(fields).map(([field, value]) => `${field}:${value}\r\n`);
        return `# ${name.charAt(0).toUpperCase()}${name.slice(1)}\r\n${lines.join('')}`;
      })
      .join('\r\n');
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
