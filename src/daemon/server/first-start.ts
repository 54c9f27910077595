import type { InitialMembers } from '../../core/bootstrap/decide.ts';
import type { BootstrapReply, BootstrapRequest } from '../../gen/ringfs/v1/admin.ts';
import { askBootstrap } from '../../io/grpc/admin-client.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { Bootstrap, BootstrapRefusedError, bootstrapReply } from '../../server/meta/bootstrap.ts';
import { CliError } from '../../text/cli-error.ts';
import type { Peer } from '../../text/values.ts';
import {
  claimDataDirectory,
  createInstance,
  holdsMetadata,
  recordInitialMembers,
  type StoredIdentity,
} from './identity.ts';

/** The flag that names other servers: --peers or --join. */
export type Origin = 'peers' | 'join';

/** An instance as its data directory shows it. docs/internals/bootstrap.md explains the terms. */
interface InstanceState {
  readonly claimed: StoredIdentity;
  /**
   * The initial members of its cluster, as far as this member knows them. Undefined for a blank
   * instance. It must not vote before it knows that no earlier instance has.
   */
  readonly initialMembers: InitialMembers | undefined;
}

/** Reads the state of an instance. Throws CliError if it is a member without its metadata. */
function instanceStateOf(dir: string, claimed: StoredIdentity, origin: Origin): InstanceState {
  const { initialMembers, clusterId, serverId } = claimed;
  if (initialMembers !== undefined) {
    if (holdsMetadata(dir)) return { claimed, initialMembers };
    // With --join, clusterToJoin() has checked that this server is no member any more.
    if (origin === 'join') return { claimed: createInstance(dir, claimed), initialMembers: undefined };
    throw new CliError(
      `${dir} has lost its metadata: server ${serverId} is a member of the cluster '${clusterId}', and has forgotten its votes`,
      `restore ${dir}/meta; if there is no copy, ${replaceHint(serverId)}`,
    );
  }
  // The metadata may exist already. But a server votes only after its initial members are recorded.
  return { claimed, initialMembers: undefined };
}

const replaceHint = (serverId: string): string =>
  `remove the server (ringfs cluster remove ${serverId} --servers HOST:PORT), start it under a new id ` +
  'with --join HOST:PORT instead of --peers, and add it (ringfs cluster add ID=HOST:PORT)';

/** The error for an operator. */
export function refusal(serverId: string, clusterId: string, error: BootstrapRefusedError): CliError {
  if (error.clusterId !== clusterId) {
    return new CliError(
      `${error.peer} (${error.address}) is a server of the cluster '${error.clusterId}', not of '${clusterId}', and this data directory is empty`,
      `correct --peers or --cluster-id; if this server has lost its data as a member of that cluster, ${replaceHint(serverId)}`,
    );
  }
  return new CliError(
    `the cluster exists already (says ${error.peer} at ${error.address}) and does not know this empty data directory: ${serverId} may have voted before, and would vote again`,
    `start the server with its own data; if that is lost, ${replaceHint(serverId)}`,
  );
}

/** The process was stopped while it waited for other servers. */
export class StartStoppedError extends Error {
  override readonly name = 'StartStoppedError';
}

export interface FirstStartOptions {
  readonly id: string;
  readonly clusterId: string;
  readonly data: string;
  /** Empty with --join. */
  readonly peers: readonly Peer[];
  /** This server has the role `meta`. */
  readonly meta: boolean;
}

/** Decides at the start of a server whether it may take part in Raft. */
export class FirstStart {
  readonly #components: { readonly timers: Timers; readonly logger: Logger };
  readonly #options: FirstStartOptions;
  readonly #abort = new AbortController();
  #instance: InstanceState;
  #bootstrap: Bootstrap | undefined;

  /** Claims the data directory. Throws CliError. */
  constructor(components: { readonly timers: Timers; readonly logger: Logger }, options: FirstStartOptions) {
    this.#components = components;
    this.#options = options;
    const { data, id, clusterId, peers, meta } = options;
    const claimed = claimDataDirectory(data, { clusterId, serverId: id });
    this.#instance = meta
      ? instanceStateOf(data, claimed, peers.length === 0 ? 'join' : 'peers')
      : { claimed, initialMembers: undefined };
  }

  /** This server is a member and has its metadata. */
  get restarts(): boolean {
    return this.#instance.initialMembers !== undefined;
  }

  /**
   * The initial members of the cluster. A blank server has to find out whether it may vote. The
   * other servers must reach it for that, so it calls `listen` first. Throws CliError,
   * StartStoppedError.
   */
  async initialMembers(listen: () => Promise<void>): Promise<InitialMembers> {
    const { id, clusterId, peers, meta } = this.#options;
    const { initialMembers, claimed } = this.#instance;
    if (initialMembers !== undefined) return initialMembers;
    if (!meta || peers.length === 0) return {};
    const options = { id, instanceId: claimed.instanceId, clusterId, peers };
    this.#bootstrap = new Bootstrap({ ask: askBootstrap, ...this.#components }, options);
    await listen();
    try {
      return await this.#bootstrap.decided(this.#abort.signal);
    } catch (error) {
      throw error instanceof BootstrapRefusedError ? refusal(id, clusterId, error) : error;
    } finally {
      this.#bootstrap = undefined;
    }
  }

  /**
   * Records that this server is a member. If it loses its metadata later, its next start is
   * refused.
   */
  record(initialMembers: InitialMembers): void {
    const claimed = recordInitialMembers(this.#options.data, this.#instance.claimed, initialMembers);
    this.#instance = { claimed, initialMembers };
  }

  /** The answer to another server that bootstraps. */
  answer(request: BootstrapRequest): BootstrapReply {
    const { id, clusterId, meta, peers } = this.#options;
    this.#bootstrap?.heard(request);
    const { claimed, initialMembers } = this.#instance;
    const self = { id, clusterId, instanceId: claimed.instanceId };
    return bootstrapReply(self, { meta, peers, initialMembers });
  }

  /** Servers whose answer is missing. */
  get waiting(): readonly string[] {
    return this.#bootstrap?.waiting ?? [];
  }

  /** Interrupts the wait for other servers, which then rejects with StartStoppedError. */
  stop(): void {
    this.#abort.abort(new StartStoppedError());
  }
}
