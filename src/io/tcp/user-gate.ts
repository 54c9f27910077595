import type { Socket } from 'node:net';
import type { Audit } from '../../ports/audit.ts';
import type { SocketOwners } from './socket-owners.ts';

export interface UserGateOptions {
  /** Users who are served besides root and the user of this process. */
  readonly uids: readonly number[];
  /** Name of the port in the audit log. */
  readonly protocol: string;
  /** Tells a refused user how a login is set up. */
  readonly login: string;
}

interface UserGateComponents {
  readonly owners: Pick<SocketOwners, 'peerOf'>;
  readonly audit: Audit;
}

/** Guards a port on loopback that has no login. A connection of an unknown user is refused. */
export class UserGate {
  readonly #c: UserGateComponents;
  readonly #options: UserGateOptions;
  readonly #uids: ReadonlySet<number | undefined>;
  readonly #verdicts = new WeakMap<Socket, Promise<string | undefined>>();

  constructor(components: UserGateComponents, options: UserGateOptions) {
    this.#c = components;
    this.#options = options;
    this.#uids = new Set([0, process.geteuid?.() ?? 0, ...options.uids]);
  }

  /**
   * The text for a client that is refused; undefined if it is served. The kernel is asked once for
   * each connection. Never rejects.
   */
  refusalOf(socket: Socket): Promise<string | undefined> {
    const verdict = this.#verdicts.get(socket) ?? this.#judge(socket);
    this.#verdicts.set(socket, verdict);
    return verdict;
  }

  async #judge(socket: Socket): Promise<string | undefined> {
    const from = `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`;
    let uid: number | undefined;
    let reason = 'the kernel does not tell which user has connected';
    try {
      uid = await this.#c.owners.peerOf(socket);
    } catch (error) {
      reason += ` (${(error as Error).message})`;
    }
    if (uid !== undefined && !(await isConnected(socket))) uid = undefined;
    if (uid !== undefined && this.#uids.has(uid)) return undefined;
    if (uid !== undefined) reason = `user ${uid} is not served`;
    const { protocol, login } = this.#options;
    this.#c.audit.note({
      action: 'connect',
      outcome: 'refused',
      who: undefined,
      from,
      target: protocol,
      reason,
    });
    return (
      `${reason}: without a login, this port is for root and the user who runs RingFS. ` +
      `That user can start it with --local-users ${uid === undefined ? 'all' : `${uid} or --local-users all`}, or with ${login}`
    );
  }
}

/**
 * After a reset, the ends of a connection are free for a socket of another user, while its data can
 * still be read. A connection that exists after the look at the table had its ends all the time.
 * The kernel refuses an empty write after a reset.
 */
const isConnected = (socket: Socket): Promise<boolean> =>
  new Promise((resolve) => {
    if (socket.writable) socket.write('', (error) => resolve(!error));
    else resolve(false);
  });
