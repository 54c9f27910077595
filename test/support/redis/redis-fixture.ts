import { LuaEngine } from '../../../src/io/lua/lua-engine.ts';
import { systemRandom } from '../../../src/io/os/system-random.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { TcpServer } from '../../../src/io/tcp/tcp-server.ts';
import { type Authenticator, NO_AUTHENTICATION } from '../../../src/protocols/redis/authenticator.ts';
import { RedisService } from '../../../src/protocols/redis/redis-service.ts';
import { NullArray, type Reply, ReplyError, ReplyMap } from '../../../src/protocols/redis/resp/reply.ts';
import type { Request } from '../../../src/protocols/redis/resp/request-parser.ts';
import type { Session } from '../../../src/protocols/redis/session.ts';
import type { Sweep } from '../../../src/protocols/redis/sweep.ts';
import { Cluster, type Mount } from '../mount/vfs-fixture.ts';
import { RecordingLogger } from '../output/recording-logger.ts';

/** Bytes as text, and everything else as it is. */
export type Plain = string | number | null | readonly Plain[];

export function plain(reply: Reply): Plain {
  if (reply instanceof Uint8Array) return Buffer.from(reply).toString('latin1');
  if (typeof reply === 'bigint') return Number(reply);
  if (reply instanceof ReplyError) return `-${reply.message}`;
  if (reply instanceof ReplyMap) return reply.entries.map((entry) => entry.map(plain));
  if (reply instanceof NullArray) return null;
  if (Array.isArray(reply)) return reply.map(plain);
  return reply as string | number | null;
}

/** A command as the words of a line. Words with spaces are given as a list. */
export const request = (command: string | readonly (string | Uint8Array)[]): Request =>
  (typeof command === 'string' ? command.split(' ') : command).map((word) =>
    typeof word === 'string' ? new Uint8Array(Buffer.from(word, 'latin1')) : word,
  );

/** A client that calls the session without a socket. */
export class TestClient {
  readonly #session: Session;
  constructor(session: Session) {
    this.#session = session;
  }

  async pipeline(...commands: (string | readonly (string | Uint8Array)[])[]): Promise<Plain[]> {
    return (await this.#session.run(commands.map(request))).map(({ reply }) => plain(reply));
  }

  async ask(command: string | readonly (string | Uint8Array)[]): Promise<Plain> {
    return (await this.pipeline(command))[0] ?? null;
  }
}

/** Gateways with the key-value store, over a cluster in memory. */
export class RedisFixture {
  readonly cluster: Cluster;
  readonly logger = new RecordingLogger();
  readonly own: Mount;
  readonly service: RedisService;

  constructor(
    authenticator: Authenticator = NO_AUTHENTICATION,
    cluster = new Cluster(),
    memoryBytesMax?: number,
  ) {
    this.cluster = cluster;
    this.own = cluster.mount();
    const tree = { meta: this.own.meta, files: this.own.vfs };
    this.service = new RedisService(
      {
        tree,
        timers: this.own.timers,
        random: systemRandom,
        logger: this.logger,
        authenticator,
        scripts: new LuaEngine(this.own.timers),
      },
      { root: '/.redis', owner: { uid: 0, gid: 0 }, version: '0.0.0', memoryBytesMax },
    );
  }

  /** The search for expired keys and for those to evict. It runs only when the test says so. */
  sweep(): Sweep {
    return this.service.newSweep();
  }

  client(): TestClient {
    return new TestClient(this.service.open());
  }

  /** Serves real sockets. Returns the server and its port. */
  async listen(): Promise<{ readonly server: TcpServer; readonly port: number }> {
    const components = { logger: this.logger, timers: new SystemTimers() };
    const server = new TcpServer(components, (each) => this.service.serve(each), { connectionsMax: 100 });
    return { server, port: await server.listen('127.0.0.1:0') };
  }
}
