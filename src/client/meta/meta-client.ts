import { assert, defined } from '../../base/assert.ts';
import { errnoName, FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { knownLevel, LEVEL } from '../../core/namespace/level.ts';
import { extentsSentBy } from '../../core/namespace/operations.ts';
import type { ChangesPage, ReadChanges } from '../../gen/ringfs/v1/journal.ts';
import type { BlockNodeState, ClientCounts, Topology } from '../../gen/ringfs/v1/meta.ts';
import type {
  Attr,
  CommitOk,
  CommitResult,
  InodeRead,
  KnownCluster,
  Op,
  SetLock,
} from '../../gen/ringfs/v1/namespace.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import type { UsageReply } from '../../gen/ringfs/v1/usage.ts';
import type { BlockService } from '../../ports/block-service.ts';
import type { Instant } from '../../ports/clock.ts';
import type { CreditService } from '../../ports/credit.ts';
import type { Takeover } from '../../ports/meta-service.ts';
import {
  BlocksMissing,
  type ChangeListener,
  type CommitOptions,
  type FoundLock,
  type LockEvent,
  type LockPurpose,
  type MetaService,
  PreconditionFailed,
  type StaleTree,
} from '../../ports/meta-service.ts';
import type { PeerHealthExchange } from '../../ports/peer-health.ts';
import type { MetaClientStats } from '../client-stats.ts';
import type { Deadline } from '../deadline.ts';
import { CLIENT_CLOSE_WAIT_MS, CLIENT_GOODBYE_WAIT_MS } from '../limits.ts';
import type { Refusal } from '../refusal.ts';
import { commitRecorder } from '../state/commits.ts';
import { ClientState } from './client-state.ts';
import type { KnownServers } from './connection/known-servers.ts';
import type { SessionTicket } from './connection/session.ts';
import { findLock } from './find-lock.ts';
import { MetaReads } from './meta-reads.ts';
import { MirrorClient } from './mirror-client.ts';
import type { MetaClientComponents, MetaClientOptions } from './options.ts';
import { SnapshotClient } from './past/snapshot-client.ts';
import { VersionClient } from './past/version-client.ts';
import { PathSettingsClient } from './path-settings-client.ts';
import { QuotaClient } from './quota/quota-client.ts';
import { readChanges } from './read-changes.ts';
import { RegistryCopy } from './registry-copy.ts';
import type { ReplayReport } from './replay/replay.ts';
import { takeOver } from './take-over.ts';
import type { Adoption, UnsentChanges } from './write-behind/log/change-log.ts';
import { Packer } from './write-behind/log/packer.ts';

/** If this process stands still, the kernel's names must expire before the lease does. */
const LASTING_LEASE_MS_MIN = 250;

/**
 * Client of the metadata cluster. Reads are answered from the leased cache if possible, and
 * otherwise by the leader. A commit takes effect at most once. Returned attributes and rows are
 * shared with the cache: do not change them.
 *
 * The cluster may end the session of a silent client. Commits that were sent and not answered then
 * fail with EIO, because under a new session they could take effect twice.
 * Later commits use the new session. Changes that were answered ahead of the cluster are replayed.
 */
export class MetaClient extends MetaReads implements MetaService {
  readonly #c: MetaClientComponents;
  readonly #state: ClientState;
  /** The leader gets them with each ping, for `ringfs status`. */
  counts: (() => ClientCounts) | undefined;
  #registry = RegistryCopy.NONE;
  readonly snapshots: SnapshotClient;
  readonly versions: VersionClient;
  readonly quotas: QuotaClient;
  readonly settings: PathSettingsClient;
  readonly mirror: MirrorClient;
  readonly credit: CreditService;
  #commitCount = 0;
  #closed: Promise<void> | undefined;

  constructor(components: MetaClientComponents, options: MetaClientOptions) {
    const state = new ClientState(components, options, () => this.counts?.());
    super(state);
    this.#c = components;
    this.#state = state;
    this.snapshots = new SnapshotClient(state, components.random);
    this.versions = new VersionClient(state, components.random);
    this.quotas = new QuotaClient(state);
    this.settings = new PathSettingsClient(state);
    this.mirror = new MirrorClient(state);
    this.credit = state.credit;
    state.listeners.onTurn = (directories) => this.catchUp(directories);
    if (components.intents?.isInherited !== true) state.leader.start();
  }

  /** From now on, pings carry the reports of `peers`, and their answers bring it the verdicts. */
  exchangeHealth(peers: PeerHealthExchange): void {
    this.#state.peers = peers;
  }

  // Reads beside those of MetaReads ---------------------------------------------------------------

  stale(): StaleTree | undefined {
    return this.#state.lease.held ? undefined : this.#state.stale?.read();
  }

  async getLock(
    wanted: SetLock,
    signal?: AbortSignal,
    purpose?: LockPurpose,
  ): Promise<FoundLock | undefined> {
    return await findLock(this.#state, wanted, signal, purpose);
  }

  setReleaser(finish: (ino: Ino) => Promise<void>): void {
    this.#state.listeners.setReleaser(finish);
  }

  async lockWaits(ino: Ino, ticket: number, signal?: AbortSignal): Promise<boolean> {
    return (await this.#state.ask('lockWait', { ino, ticket }, 'lock wait', signal)).waiting;
  }

  async usage(inos: readonly Ino[], flush: boolean, signal?: AbortSignal): Promise<UsageReply> {
    return await this.#state.ask('getUsage', { inos: [...inos], flush }, 'usage', signal);
  }

  readChanges(request: ReadChanges, signal?: AbortSignal): Promise<ChangesPage> {
    return readChanges(this.#state, request, signal);
  }

  /** Why no server could be reached. Undefined if one was, or if it is not known. */
  get connectionProblem(): string | undefined {
    return this.#state.leader.problem;
  }

  /** The metadata servers that this client knows now. */
  get servers(): Pick<KnownServers, 'addresses' | 'members'> {
    return this.#state.leader.servers;
  }

  /** Whether the cluster refuses the key of this client. */
  get refusal(): Refusal {
    return this.#state.leader.refusal;
  }

  /** The cluster as this client has last seen it. Undefined before its first hello. */
  get stamp(): KnownCluster | undefined {
    return this.#state.session.known;
  }

  get ticket(): SessionTicket {
    return this.#state.session.ticket;
  }

  /** Known after the first `topology`. */
  get root(): Ino {
    return this.#state.root;
  }

  /** The members of the metadata cluster, and the block nodes. Throws FsError. */
  topology(signal?: AbortSignal): Promise<Topology> {
    return this.#state.topology(signal);
  }

  /** The rights go to `onRights` too. Throws FsError. */
  async askRights(): Promise<Topology> {
    return await this.#state.topology(undefined, { withoutNodes: true });
  }

  /**
   * The block nodes of `topology`, with a rough usage. Only their changes travel. Throws FsError.
   */
  async blockNodes(): Promise<BlockNodeState[]> {
    const known = this.#registry;
    const { blockNodes, registry } = await this.#state.topology(undefined, { registry: known.version });
    this.#registry = known.after(blockNodes, registry);
    return this.#registry.nodes.filter(({ mode }) => mode !== BlockNodeMode.REMOVED);
  }

  // Commits ---------------------------------------------------------------------------------------

  async commit(
    ops: readonly Op[],
    options: CommitOptions = {},
  ): Promise<CommitOk & { readonly index: number }> {
    this.#commitCount++;
    this.committing(ops);
    const { writeBehind, commits, closing, recoveries } = this.#state;
    if (closing) throw new FsError('EIO', 'the client is closed');
    if (
      knownLevel(this.stamp) < LEVEL.sealedPieces &&
      ops.flatMap(extentsSentBy).some(({ sealed }) => sealed)
    ) {
      // Only the standby of a newer cluster gets here. It would drop the field, and keep garbage.
      throw new FsError(
        'E2BIG',
        'small encrypted files need cluster level 7; run there: ringfs cluster upgrade',
      );
    }
    const { preconditions = [], sameSession = false, uploadedAt, guard, signal, uid, login } = options;
    const deadline = (): Deadline => this.#state.deadline('commit', signal);
    const submit = (): Promise<CommitResult> => {
      // The commit may have waited for rows or blocks. The queue knows only those that it holds.
      if (this.#state.recoveries !== recoveries) {
        return Promise.reject(new FsError('EIO', 'the cluster was recovered while the commit waited'));
      }
      const recorder = this.#c.intents && commitRecorder(this.#c.intents, options.purpose);
      return commits.submit(
        {
          ops,
          credited: options.credited,
          preconditions,
          uploadedAt,
          sameSession,
          guard,
          uid,
          login,
          recorder,
        },
        deadline(),
        (outcome) => options.onDoubt?.(() => this.#state.deadline('commit', undefined).race(outcome)),
      );
    };
    return okOf(await (writeBehind?.commit(ops, options, { reads: this, deadline, submit }) ?? submit()));
  }

  async durable(signal?: AbortSignal): Promise<void> {
    if (this.#state.writeBehind === undefined) return;
    const { log } = this.#state.writeBehind;
    const { losses } = log.replays;
    await this.#state.deadline('fsync', signal).race(log.flush());
    if (log.replays.losses !== losses) throw log.replays.lastLoss!;
  }

  async noteReads(reads: InodeRead[], signal?: AbortSignal): Promise<void> {
    const deadline = this.#state.deadline('note of reads', signal);
    const log = this.#state.writeBehind?.log;
    // A pending change may make the inode, or set its access time.
    if (reads.some(({ ino }) => log?.touches(ino))) await deadline.race(log!.flush());
    await this.#state.requests.ask('noteReads', { reads }, deadline);
  }

  onReads(listener: (inos: readonly Ino[]) => void): void {
    this.#state.listeners.onReads = listener;
  }

  /** The pending changes, for another client to `adopt`. See ChangeLog.unsent. */
  unsent(): UnsentChanges | undefined {
    this.#state.writeBehind?.keepNames();
    return this.#state.numbers.toCluster(this.#state.writeBehind?.log.unsent());
  }

  /** Whether `unsent` would return changes. */
  get hasUnsent(): boolean {
    return this.#state.writeBehind?.log.hasUnsent ?? false;
  }

  /** The inodes that the pending changes touch, as each change has left them. */
  get pendingInodes(): Attr[] {
    const changes = this.#state.writeBehind?.log.all ?? [];
    return changes.flatMap(({ ok }) => ok?.touched.map(({ attr }) => attr!) ?? []);
  }

  /** Closes at once, and sends nothing more. Call it in the turn in which `unsent` was stored. */
  abandon(): void {
    this.#state.writeBehind?.log.abandon();
    this.#state.closing = true;
    this.#closed ??= Promise.resolve();
    this.#state.commits.close();
    this.#state.lease.drop();
    this.#state.leader.close();
    this.#state.runningTime.close();
  }

  /** Needs `worksAhead`. Throws FsError if the replay makes no progress; then close the client. */
  adopt(unsent: UnsentChanges, adoption: Adoption, signal?: AbortSignal): Promise<ReplayReport> {
    assert(this.#state.writeBehind !== undefined, 'a replay needs a client that works ahead');
    return this.#state.deadline('replay', signal).race(this.#state.writeBehind.log.adopt(unsent, adoption));
  }

  takeOver(blocks: BlockService): Takeover {
    const takeover = takeOver(this.#state, defined(this.#c.intents, 'an intent log'), { meta: this, blocks });
    this.#state.leader.start();
    return takeover;
  }

  get host(): string {
    return this.#state.host;
  }

  get worksAhead(): boolean {
    return this.#state.session.worksAhead;
  }

  /** Begins to work ahead. Needs `mayWorkAhead`. Calls may go on meanwhile. Never rejects. */
  workAhead(): Promise<void> {
    return this.#state.workAhead();
  }

  answersAhead(attr: Attr): boolean {
    return this.#state.lease.held && this.#state.writeBehind?.owns(attr) === true;
  }

  get blockCredit(): number {
    return this.#state.lease.held ? this.#state.blockCredit : 0;
  }

  get sparesMetadata(): boolean {
    return this.#state.sparesMetadata;
  }

  get isReadOnly(): boolean {
    return this.#state.isReadOnly;
  }

  packInto(blocks: BlockService): void {
    const log = this.#state.writeBehind?.log;
    if (log !== undefined) log.packer = this.packerFor(blocks);
  }

  packerFor(blocks: BlockService): Packer {
    const cluster = { seenIndex: () => this.seenIndex(), sparesMetadata: () => this.sparesMetadata };
    return new Packer({ ...this.#c, ...cluster, blocks });
  }

  /** Bytes of a block have moved. That is progress for all calls behind a batch that waits. */
  blocksMoved(): void {
    if (this.#state.writeBehind?.log.oldest?.state === 'Storing') this.#state.runningTime.progress();
  }

  packs(attr: Attr): boolean {
    return this.#state.writeBehind?.log.packer?.ready === true && this.answersAhead(attr);
  }

  lastingLookup(parent: Ino, name: Uint8Array): Attr | null | undefined {
    const { lease, cache } = this.#state;
    return lease.lasts(LASTING_LEASE_MS_MIN) ? cache.leasedLookup(parent, name) : undefined;
  }

  mayKeepNames(directory: Ino): boolean {
    return this.#state.writeBehind?.mayKeepNames(directory) === true;
  }

  isExclusive(ino: Ino): boolean {
    return this.#state.writeBehind?.isExclusive(ino) === true;
  }

  onLoss(listener: (inos: readonly Ino[], error: FsError) => void): void {
    this.#state.listeners.onLoss = listener;
  }

  onRecovery(listener: () => void): void {
    this.#state.listeners.onRecovery = listener;
  }

  // The rest of the port --------------------------------------------------------------------------

  now(): Instant {
    return this.#state.time.now();
  }

  seenIndex(): number {
    return this.#state.session.seenIndex;
  }

  onChange(listener: ChangeListener): void {
    this.#state.listeners.onChange(listener);
  }

  onLocks(listener: (event: LockEvent) => void): void {
    this.#state.listeners.onLocks(listener);
  }

  watches(ino: Ino, version = Number.POSITIVE_INFINITY): boolean {
    const known = this.#state.lease.held ? this.#state.cache.newestAttr(ino) : undefined;
    return known !== undefined && known.version <= version;
  }

  /** Whether a change of the inode was answered, and the cluster does not have it yet. */
  hasPendingChange(ino: Ino): boolean {
    return this.#state.writeBehind?.log.touches(ino) ?? false;
  }

  setOpenInodesProbe(probe: (inos: readonly Ino[]) => Promise<readonly Ino[]>): void {
    this.#state.listeners.setOpenInodesProbe(probe);
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  stats(): MetaClientStats {
    const { cache, leader, session, lease, requests, commits, writeBehind } = this.#state;
    const { size } = cache;
    return {
      leader: leader.link?.address,
      session: session.id,
      leaderChanges: leader.changes,
      relayed: leader.relayed,
      leaseHeld: lease.held,
      requests: requests.sent,
      retries: requests.retries,
      followerReads: requests.relayed,
      commits: this.#commitCount,
      commitResends: commits.resends,
      commitsPending: commits.pending,
      unknownOutcomes: commits.unknownOutcomes,
      delegations: writeBehind?.delegations.explicit.directories.size ?? 0,
      implicitDelegations: writeBehind?.delegations.implicitTotal ?? 0,
      writeThroughs: writeBehind?.downgrades.writeThroughs ?? 0,
      delegationsRecalled: writeBehind?.recalls ?? 0,
      changesAhead: writeBehind?.log.changes ?? 0,
      locksAhead: writeBehind?.locks.decided ?? 0,
      locksUnreported: writeBehind?.locks.unreported ?? 0,
      changesPending: writeBehind?.log.pending ?? 0,
      changesLost: writeBehind?.log.replays.losses ?? 0,
      changesReplayed: writeBehind?.log.replays.replayed ?? 0,
      conflicts: writeBehind?.log.replays.conflicts ?? 0,
      batches: writeBehind?.log.batches ?? 0,
      cacheHits: this.hits,
      cacheMisses: this.misses,
      recalls: cache.recalls,
      cachedAttrs: size.attrs,
      cachedDentries: size.dentries,
      cachedExtents: size.extents,
    };
  }

  /**
   * Closes a client that has no changes. Unlike `close`, it waits until the cluster has ended the
   * session, also over a change of leader. Throws FsError.
   */
  async endSession(signal?: AbortSignal): Promise<void> {
    try {
      await this.#state.ask('goodbye', {}, 'goodbye', signal);
    } finally {
      this.#state.leader.close();
      await this.close();
    }
  }

  // Internals -------------------------------------------------------------------------------------

  async #close(): Promise<void> {
    this.#state.closing = true;
    this.#state.writeBehind?.close();
    await this.#state.commits.drain(CLIENT_CLOSE_WAIT_MS);
    this.#state.commits.close();
    this.#state.lease.drop();
    await this.#sayGoodbye();
    this.#state.leader.close();
    this.#state.runningTime.close();
  }

  /** Ends the session. If that fails, nothing is lost: the session expires. */
  async #sayGoodbye(): Promise<void> {
    const { link } = this.#state.leader;
    if (link === undefined) return;
    try {
      const reply = await link.connection.call(
        { $case: 'goodbye', value: {} },
        { silenceMs: CLIENT_GOODBYE_WAIT_MS },
      );
      if (reply.$case === 'goodbye') this.#c.onSession?.(undefined);
    } catch (error) {
      this.#c.logger.debug({ err: error }, 'signing off failed');
    }
  }
}

/** Throws what `MetaService.commit` throws if the commit had no effect. */
function okOf({ body, index }: CommitResult): CommitOk & { readonly index: number } {
  switch (body?.$case) {
    case 'ok':
      return { results: body.value.results, touched: body.value.touched, index };
    case 'rejected': {
      const { errno, detail, current } = body.value;
      if (errno === 0) throw new PreconditionFailed(current);
      throw new FsError(errnoName(errno), detail === '' ? undefined : detail);
    }
    case 'missingBlocks':
      throw new BlocksMissing(body.value.blockIds.length);
    default:
      throw new FsError('EIO', `a commit was answered with ${body?.$case ?? 'nothing'}`);
  }
}
