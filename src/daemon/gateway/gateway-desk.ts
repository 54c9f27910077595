import type { DeskFlags } from '../../admin/clients/desk.ts';
import { hasPermissions } from '../../admin/clients/grant.ts';
import { ClusterClient, GaveUpError, listRights } from '../../admin/cluster-client.ts';
import { defined } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import { Files } from '../../client/files/files.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../gen/ringfs/v1/on_behalf.ts';
import { UserDatabaseError } from '../../io/os/owner-names.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import { GatewayError } from '../../protocols/http/errors.ts';
import { CliError } from '../../text/cli-error.ts';
import type { ClientTokens } from './client-tokens.ts';

/** It leaves time for an election, after a search that a silent server has held up for 3 s. */
const LEADER_TIMEOUT_MS = 10_000;
/** The parents of a home belong to root. */
const ROOT = { uid: 0, gid: 0 };

interface GatewayDeskComponents {
  /** Undefined until the cluster is found. */
  readonly client: () => TreeClient | undefined;
  readonly addresses: () => readonly string[];
  /** Undefined without logins. */
  readonly tokens: Pick<ClientTokens, 'clusterKey' | 'all' | 'catchUp'> | undefined;
}

/** `told` collects what a command would print. */
type Work<T> = (flags: DeskFlags, told: readonly string[]) => Promise<T>;

/** Runs the code of the commands in a gateway, and turns its errors into answers. */
export class GatewayDesk {
  readonly #c: GatewayDeskComponents;
  /** A level never falls. */
  #hasLevel = false;

  constructor(components: GatewayDeskComponents) {
    this.#c = components;
  }

  /** Throws FsError EAGAIN. */
  get client(): TreeClient {
    const client = this.#c.client();
    if (client === undefined) throw new FsError('EAGAIN', 'the gateway is still looking for its cluster');
    return client;
  }

  /** Its time limit begins with this call. */
  cluster(timeoutMs: number = LEADER_TIMEOUT_MS, login?: Login): ClusterClient {
    const likelyLeader = (): string | undefined => this.#c.client()?.meta.stats().leader;
    return ClusterClient.asking(this.#c.addresses(), timeoutMs, { login, likelyLeader });
  }

  /** Throws FsError EOPNOTSUPP if the cluster hides `what` from the key of this gateway. */
  requireClusterKey(what: string): void {
    if (this.client.rights === undefined) return;
    const why = `this gateway has the key of a client, so the cluster does not show it ${what}`;
    throw new FsError('EOPNOTSUPP', `${why}; use the gateway of the cluster, or the commands on a server`);
  }

  /** In no order. With logins, only what has changed is fetched. Throws FsError, CliError. */
  names(): Promise<ClientRights[]> {
    return this.#c.tokens?.all() ?? listRights(this.cluster());
  }

  /** Throws FsError, GatewayError. */
  async read<T>(work: (flags: DeskFlags) => Promise<T>): Promise<T> {
    try {
      return await work(this.#flags(undefined, []));
    } catch (error) {
      throw answerTo(error, 'EAGAIN');
    }
  }

  /** Throws FsError, GatewayError. */
  async change<T>(login: Login, work: Work<T>): Promise<T> {
    this.#hasLevel ||= await this.read(hasPermissions);
    if (!this.#hasLevel) {
      const needs = `changes on the web page need cluster level ${LEVEL.tokenMakers}`;
      throw new FsError('EOPNOTSUPP', `${needs}; an administrator runs: ringfs cluster upgrade`);
    }
    const told: string[] = [];
    return await work(this.#flags(login, told), told).catch((error: unknown) => {
      throw answerTo(error, 'ETIMEDOUT');
    });
  }

  /** `change` for names, keys and tokens. */
  async changeNames<T>(login: Login, work: Work<T>): Promise<T> {
    const result = await this.change(login, work);
    // The next request meets the change. A failure must not lose a token that is shown only once.
    await this.#c.tokens?.catchUp().catch(() => undefined);
    return result;
  }

  #flags(login: Login | undefined, told: string[]): DeskFlags {
    const { client } = this;
    const clusterKey = () => defined(this.#c.tokens?.clusterKey, 'a login needs the key of the cluster');
    return {
      timeout: LEADER_TIMEOUT_MS / 1000,
      desk: {
        cluster: () => this.cluster(LEADER_TIMEOUT_MS, login),
        // Only keys carry the content key, and a gateway makes none.
        keys: () => ({ clusterKey: clusterKey(), contentKey: undefined }),
        tell: (text) => void told.push(text),
        session: { client, owner: ROOT, files: new Files(client.treeOf(ROOT), ROOT) },
      },
    };
  }
}

/** The hint of a CliError names flags, so people at the page do not get it. */
function answerTo(error: unknown, ifSilent: 'EAGAIN' | 'ETIMEDOUT'): unknown {
  if (error instanceof GaveUpError) {
    return new FsError(ifSilent, 'the leader of the cluster does not answer', { cause: error });
  }
  if (error instanceof UserDatabaseError) return new FsError('EAGAIN', error.message, { cause: error });
  if (!(error instanceof CliError)) return error;
  return new GatewayError('CONFLICT', error.message.replace(/^E[A-Z]+: /, ''));
}
