import path from 'node:path';
import type { InitialMembers } from '../../core/bootstrap/decide.ts';
import type { BootstrapReply, BootstrapRequest } from '../../gen/ringfs/v1/admin.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { FolderRenewal } from '../../io/rocksdb/store-renewal.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { Bootstrap, BootstrapRefusedError, bootstrapReply } from '../../server/meta/voters/bootstrap.ts';
import { CliError } from '../../text/cli-error.ts';
import {
  claimDataDirectory,
  createInstance,
  holdsMetadata,
  lacksIdentity,
  recordInitialMembers,
  type StoredIdentity,
  storedIdentity,
} from './identity.ts';
import type { ServerOptions } from './server-options.ts';

/** An instance as its data directory shows it. docs/internals/bootstrap.md explains the terms. */
interface InstanceState {
  readonly claimed: StoredIdentity;
  /**
   * The initial members of its cluster, as far as this member knows them. Undefined for a blank
   * instance. It must not vote before it knows that no earlier instance has.
   */
  readonly initialMembers: InitialMembers | undefined;
  /** It was a member, and needs a readmission. */
  readonly hasLostMetadata?: boolean;
}

/** Reads the state of an instance. Throws CliError if it is a member without its metadata. */
function instanceStateOf(
  claimed: StoredIdentity,
  { data: dir, peers, rejoin }: FirstStartOptions,
): InstanceState {
  const { initialMembers, clusterId, serverId } = claimed;
  if (initialMembers !== undefined) {
    if (holdsMetadata(dir)) return { claimed, initialMembers };
    // With --join, clusterToJoin() has checked that this server is no member any more, or may
    // rejoin.
    if (peers.length === 0) return { claimed: createInstance(dir, claimed), initialMembers: undefined };
    if (rejoin === true) return { claimed, initialMembers: undefined, hasLostMetadata: true };
    throw new CliError(
      `${dir} has lost its metadata: server ${serverId} is a member of the cluster '${clusterId}', and has forgotten its votes`,
      `mount the disk of ${dir}/meta; if that is lost, ${REJOIN_HINT}`,
    );
  }
  // The metadata may exist already. But a server votes only after its initial members are recorded.
  return { claimed, initialMembers: undefined };
}

const REJOIN_HINT = 'start it with --rejoin, and it fetches the metadata from the other servers';

/** The error for an operator. */
export function refusal(serverId: string, clusterId: string, error: BootstrapRefusedError): CliError {
  if (error.clusterId !== clusterId) {
    return new CliError(
      `${error.peer} (${error.address}) is a server of the cluster '${error.clusterId}', not of '${clusterId}', and this data directory is empty`,
      `correct --peers or --cluster-id; if this server has lost its data as a member of that cluster, start it with that --cluster-id and --rejoin`,
    );
  }
  return new CliError(
    `the cluster exists already (says ${error.peer} at ${error.address}) and does not know this empty data directory: ${serverId} may have voted before, and would vote again`,
    `start the server with its own data; if that is lost, ${REJOIN_HINT}`,
  );
}

/** The process was stopped during its start. */
export class StartStoppedError extends Error {
  override readonly name = 'StartStoppedError';
}

export interface FirstStartOptions
  extends Pick<ServerOptions, 'id' | 'clusterId' | 'data' | 'peers' | 'rejoin' | 'isNameTaken'> {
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
    const { data, id, clusterId, meta } = options;
    const claimed = claimDataDirectory(data, { clusterId, serverId: id });
    this.#instance = meta ? instanceStateOf(claimed, options) : { claimed, initialMembers: undefined };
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
    if (!meta) return {};
    if (this.#instance.hasLostMetadata === true) return await this.#rejoin();
    if (peers.length === 0) return this.#options.isNameTaken === true ? await this.#rejoin() : {};
    const options = { id, instanceId: claimed.instanceId, clusterId, peers };
    this.#bootstrap = new Bootstrap(
      {
        ask: (address, request, timeoutMs) => callAdmin(address, 'bootstrap', request, timeoutMs),
        ...this.#components,
      },
      options,
    );
    await listen();
    try {
      return await this.#bootstrap.decided(this.#abort.signal);
    } catch (error) {
      if (!(error instanceof BootstrapRefusedError)) throw error;
      if (this.#options.rejoin === true && error.clusterId === clusterId) return await this.#rejoin();
      throw refusal(id, clusterId, error);
    } finally {
      this.#bootstrap = undefined;
    }
  }

  /** The mark comes first: no replica starts in this directory before the leader readmits it. */
  async #rejoin(): Promise<InitialMembers> {
    await new FolderRenewal(path.join(this.#options.data, 'meta')).begin('lost');
    this.record({});
    return {};
  }

  /**
   * Throws CliError if another disk is at the data directory now, or none. That must not pass for
   * damage, which would be repaired.
   */
  checkDirectory(): void {
    const { data } = this.#options;
    const isSame =
      lacksIdentity(data) || storedIdentity(data)?.instanceId === this.#instance.claimed.instanceId;
    if (isSame && (!this.restarts || holdsMetadata(data))) return;
    throw new CliError(`${data} has not the data that this server was started with`);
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
