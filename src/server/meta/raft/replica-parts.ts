import type { ServerId } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { type MemoryShares, ROOMY_SHARES } from '../../../core/memory/shares.ts';
import { LEVEL_MAX } from '../../../core/namespace/level.ts';
import { RawNode } from '../../../core/raft/raw-node.ts';
import type { RaftAdmission, RaftMessage } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import type { RaftTransport } from '../../../ports/raft-transport.ts';
import {
  RAFT_APPEND_BYTES_MAX,
  RAFT_ELECTION_TICKS,
  RAFT_HEARTBEAT_TICKS,
  RAFT_INFLIGHT_MAX,
} from '../limits.ts';
import { type Applied, NotLeaderError, type Replica } from '../replica/replica.ts';
import { AdmissionGate } from './admission-gate.ts';
import { Applier } from './applier.ts';
import { ApplyLoop } from './apply-loop.ts';
import { CatchUp } from './catch-up.ts';
import { LOG_LIMITS, LogCompactor, type LogLimits } from './compactor.ts';
import { DiskRoom } from './disk-room.ts';
import { StateDivergedError } from './errors.ts';
import type { Failpoint } from './failpoint.ts';
import type { NewClusterOptions } from './first-commands.ts';
import { Leadership, type RoleListener } from './leadership.ts';
import type { RaftLogStore } from './log-store.ts';
import { LogWatch } from './log-watch.ts';
import { Membership } from './membership.ts';
import { Messenger } from './messenger.ts';
import { PeerGate } from './peer-gate.ts';
import type { Proposals } from './proposals.ts';
import type { RaftCounters } from './raft-counters.ts';
import { ReadRounds } from './read-rounds.ts';
import { ReadyLoop } from './ready-loop.ts';
import type { Recovered, RecoveryOptions } from './recovery.ts';
import { ReplicaCheck } from './replica-check.ts';
import { type SnapshotHooks, SnapshotTransfers } from './snapshot-transfers.ts';
import { StateAuditor } from './state-audit.ts';
import { STATE_CHECK_LIMITS, type StateCheckLimits } from './state-check-limits.ts';
import { StateChecks } from './state-checks.ts';
import type { StateStore } from './state-store.ts';
import { StorageFaults } from './storage-faults.ts';
import { Ticker } from './ticker.ts';

export interface RaftReplicaComponents {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly transport: RaftTransport;
  readonly storage: MetaStorage;
  readonly failpoint?: Failpoint;
  /** Resolves when the transport has sent the messages of this turn of the event loop. */
  readonly nextTurn?: () => Promise<void>;
  /** Called when the stores are open, before this replica answers, votes or sends anything. */
  readonly beforeTakingPart?: () => void;
  /** Called before a member with a new address sends anything. A rejection ends the start. */
  readonly beforeMoving?: (formerAddress: string) => Promise<void>;
  /**
   * Called at most once, when the replica has stopped after an error. Not called for a full disk,
   * because the replica waits for space.
   */
  readonly onFailed?: (reason: string, cause: unknown) => void;
}

export interface RaftReplicaOptions extends RecoveryOptions, NewClusterOptions {
  /** The address that this server names as its own. The cluster follows it when it changes. */
  readonly address?: string;
  /** The highest cluster level that the replica admits to know. Simulations lower it. */
  readonly levelMax?: number;
  readonly logLimits?: LogLimits;
  readonly memory?: MemoryShares;
  readonly stateChecks?: StateCheckLimits;
}

const CORE_LIMITS = {
  electionTicks: RAFT_ELECTION_TICKS,
  heartbeatTicks: RAFT_HEARTBEAT_TICKS,
  appendBytesMax: RAFT_APPEND_BYTES_MAX,
  inflightMax: RAFT_INFLIGHT_MAX,
};

/** Everything that exists between start() and stop(). */
export interface ReplicaParts {
  readonly core: RawNode;
  readonly log: RaftLogStore;
  readonly state: StateStore;
  readonly faults: StorageFaults;
  readonly gate: PeerGate;
  readonly watch: LogWatch;
  readonly disk: DiskRoom;
  readonly leadership: Leadership;
  readonly reads: ReadRounds;
  readonly checks: StateChecks;
  readonly snapshots: SnapshotTransfers;
  readonly messenger: Messenger;
  readonly applier: Applier;
  readonly applyLoop: ApplyLoop;
  readonly loop: ReadyLoop;
  readonly ticker: Ticker;
  readonly catchUp: CatchUp;
  readonly compactor: LogCompactor;
  readonly membership: Membership;
  readonly auditor: StateAuditor;
  readonly check: ReplicaCheck;
  readonly admission: RaftAdmission | undefined;
}

/** What the parts use of the replica that owns them. */
export interface ReplicaOwner {
  readonly logger: Logger;
  readonly failpoint: Failpoint;
  readonly proposals: Proposals;
  readonly counters: RaftCounters;
  readonly roleListeners: RoleListener[];
  readonly stopping: AbortSignal;
  readonly replica: Pick<Replica, 'propose' | 'leader'>;
  readonly prepareToLead: () => Promise<void>;
  readonly onLeadershipEnd: () => void;
  readonly onStorageChange: () => void;
  readonly onSnapshotSent: (to: ServerId, ok: boolean) => void;
  readonly onOldConfiguration: (leader: string) => void;
  readonly onTick: () => void;
}

/** The backlog may take so many times the size of the log, also on a disk without room. */
const BACKLOG_LOGS_MIN = 3;

export function assemble(
  { timers, transport, random, storage, nextTurn }: RaftReplicaComponents,
  options: RaftReplicaOptions,
  owner: ReplicaOwner,
  { log, state, initial, cluster, admission }: Recovered,
): ReplicaParts {
  const { id, clusterId, logLimits = LOG_LIMITS, stateChecks = STATE_CHECK_LIMITS } = options;
  const { logger, failpoint, proposals, counters, replica, onOldConfiguration } = owner;
  const queuedBytesMax = (options.memory ?? ROOMY_SHARES).raftQueueBytes;
  const core = new RawNode({ ...CORE_LIMITS, uncommittedBytesMax: queuedBytesMax, id, random }, initial);
  const admissions = new AdmissionGate(id, admission, () =>
    faults.fail(new StateDivergedError(`the cluster has since readmitted ${id} with another store`)),
  );
  const gate = new PeerGate(logger, { levelMax: options.levelMax ?? LEVEL_MAX, cluster, admissions });
  const disk = new DiskRoom({ timers, logger, storage, log, state }, id);
  const base = {
    timers,
    transport,
    logger,
    failpoint,
    core,
    log,
    state,
    gate,
    disk,
    proposals,
    counters,
  };
  const faults: StorageFaults = new StorageFaults({
    ...base,
    stopping: owner.stopping,
    onChange: owner.onStorageChange,
  });
  const role = { listeners: owner.roleListeners, prepare: owner.prepareToLead, onEnd: owner.onLeadershipEnd };
  const leadership = new Leadership({ ...base, ...role, faults }, initial.hardState);
  const reads = new ReadRounds(
    (context) => {
      core.readIndex(context);
      loop.kick();
    },
    () => new NotLeaderError(replica.leader()),
  );
  const propose = (command: Uint8Array): Promise<Applied> => replica.propose(command);
  const checks = new StateChecks({ ...base, leadership, propose }, id, stateChecks);
  const send = (message: RaftMessage): void => messenger.send([message]);
  const catchUp = new CatchUp({ ...base, storage, send }, BACKLOG_LOGS_MIN * logLimits.bytesMax);
  const hooks: SnapshotHooks = {
    onSent: owner.onSnapshotSent,
    install: (meta, rows) => loop.install(meta, rows),
  };
  const snapshots = new SnapshotTransfers({ ...base, leadership, catchUp, hooks, faults }, { id, clusterId });
  const watch = new LogWatch(core, logger);
  const messenger = new Messenger(
    {
      ...base,
      leadership,
      checks,
      snapshots,
      watch,
      onOldConfiguration,
      isReadmitted: admission !== undefined,
    },
    options,
  );
  const applier = new Applier({ ...base, checks, faults }, options.memory?.rowCacheBytes);
  const applyLoop = new ApplyLoop(
    { ...base, applier, faults, leadership, messenger, nextTurn },
    queuedBytesMax,
  );
  const loop: ReadyLoop = new ReadyLoop({
    ...base,
    applyLoop,
    faults,
    leadership,
    messenger,
    reads,
    nextTurn,
  });
  return {
    ...{ core, log, state, gate, faults, leadership, reads, checks, snapshots, messenger, applyLoop, loop },
    ...{ disk, watch, applier, catchUp },
    ticker: new Ticker(base, owner.onTick),
    compactor: new LogCompactor({ ...base, catchUp, exclusive: (work) => loop.exclusive(work) }, logLimits),
    check: new ReplicaCheck({ state, applier, checks, faults, propose }),
    admission,
    membership: new Membership(core, logger),
    auditor: new StateAuditor({ ...base, faults, disk }, stateChecks),
  };
}
