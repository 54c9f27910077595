import { FsError } from '../base/errno.ts';
import type { MetaClient } from '../client/meta/meta-client.ts';
import type { MetaReply, MetaRequest } from '../gen/ringfs/v1/meta.ts';
import { problemKind } from '../io/grpc/connection-problem.ts';
import { pendingLookUps } from '../io/grpc/resolved-target.ts';
import { KeyRefused } from '../ports/key-refused.ts';
import type { RpcConnector } from '../ports/rpc.ts';

type Connector = RpcConnector<MetaRequest, MetaReply>;

/** Why a client has found no leader at its start. */
export interface NoContact {
  readonly message: string;
  /** The servers run, and refuse the key. */
  readonly refused: boolean;
}

/**
 * The first search for a leader. It ends early if the key fits none of the servers that can be
 * reached. A wrong clock does not end it: a machine that has just started may get the right time
 * soon.
 */
export class FirstContact {
  /** For the client that searches. */
  readonly connector: Connector;
  readonly #addresses: readonly string[];
  readonly #wrongKeyAt = new Map<string, string>();
  readonly #failedAt = new Set<string>();
  readonly #hopeless = new AbortController();

  constructor(connector: Connector, addresses: readonly string[]) {
    this.#addresses = addresses;
    this.connector = {
      connect: (address, options) =>
        connector.connect(address, options).then(
          (connection) => {
            this.#failedAt.delete(address);
            return connection;
          },
          (error: unknown) => {
            this.#failed(address, (error as Error).message);
            throw error;
          },
        ),
    };
  }

  /** Resolves with undefined when the leader has answered. */
  async wait(meta: MetaClient, signals: readonly AbortSignal[]): Promise<NoContact | undefined> {
    try {
      await meta.statfs(AbortSignal.any([...signals, this.#hopeless.signal]));
      return undefined;
    } catch (error) {
      if (error instanceof KeyRefused) {
        return { message: `the cluster refuses the key: ${error.reason}`, refused: true };
      }
      const [wrongKey] = this.#wrongKeyAt.values();
      if (wrongKey !== undefined) return { message: `cannot connect to ${wrongKey}`, refused: true };
      const late = error instanceof FsError && (error.code === 'EINTR' || error.code === 'ETIMEDOUT');
      const reason = late ? this.#whyLate(meta) : (error as Error).message;
      return {
        message: `no metadata server answers at ${this.#addresses.join(', ')}: ${reason}`,
        refused: false,
      };
    }
  }

  #whyLate(meta: MetaClient): string {
    const reasons = [pendingLookUps(meta.servers.addresses), meta.connectionProblem];
    return reasons.filter((reason) => reason !== undefined).join('; ') || 'no answer in time';
  }

  #failed(address: string, reason: string): void {
    if (!this.#addresses.includes(address)) return;
    if (problemKind(reason) === 'key') this.#wrongKeyAt.set(address, reason);
    else this.#wrongKeyAt.delete(address);
    if (problemKind(reason) === 'clock') this.#failedAt.delete(address);
    else this.#failedAt.add(address);
    const allFail = this.#addresses.every((each) => this.#failedAt.has(each));
    if (allFail && this.#wrongKeyAt.size > 0) this.#hopeless.abort();
  }
}
