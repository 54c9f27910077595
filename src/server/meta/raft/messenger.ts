import type { ServerId } from '../../../base/ids.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import { raftEnvelope, raftMessage } from '../../../core/rules/raft.ts';
import { textOf } from '../../../core/rules/rule.ts';
import { type RaftConfState, type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { RaftReceiver, RaftTransport } from '../../../ports/raft-transport.ts';
import { Abstention } from './abstention.ts';
import { BlockPermit } from './block-permit.ts';
import type { DiskRoom } from './disk-room.ts';
import { RaftMessageRefusedError } from './errors.ts';
import type { Leadership } from './leadership.ts';
import { LeaseClock } from './lease-clock.ts';
import type { LogWatch } from './log-watch.ts';
import { Members, type MembersOptions } from './members.ts';
import type { PeerGate } from './peer-gate.ts';
import { SilenceReport } from './silence-report.ts';
import type { SnapshotTransfers } from './snapshot-transfers.ts';
import { StallWatch } from './stall-watch.ts';
import type { StateChecks } from './state-checks.ts';
import type { StateStore } from './state-store.ts';
import { TermDistance } from './term-distance.ts';
import { ThriftySender } from './thrifty-sender.ts';

export interface MessengerComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly transport: RaftTransport;
  readonly core: RawNode;
  readonly state: StateStore;
  readonly leadership: Leadership;
  readonly checks: StateChecks;
  readonly snapshots: SnapshotTransfers;
  readonly gate: PeerGate;
  readonly disk: DiskRoom;
  readonly watch: LogWatch;
  readonly isReadmitted: boolean;
  /** Stops the replica, which takes itself for the only voter and is not. */
  readonly onOldConfiguration: (leader: string) => void;
}

const isVoteRequest = ({ type }: RaftMessage): boolean =>
  type === RaftMessageType.VOTE || type === RaftMessageType.PRE_VOTE;

/** The messages of a commit, to which the driver adds no reports. */
const isReplication = ({ type }: RaftMessage): boolean =>
  type === RaftMessageType.APPEND || type === RaftMessageType.APPEND_RESPONSE;

/**
 * Carries messages between the core and the other replicas. Heartbeats and their answers also carry
 * the lease, the report of silent sessions, the comparison of the replicas, and the room on
 * their disks.
 */
export class Messenger {
  readonly members: Members;
  readonly silence: SilenceReport;
  readonly permit: BlockPermit;
  readonly stalls: StallWatch;
  readonly abstention = new Abstention();
  readonly #c: MessengerComponents;
  readonly #id: ServerId;
  readonly #clusterId: string;
  readonly #lease: LeaseClock;
  readonly #sender: ThriftySender;
  readonly #termDistance: TermDistance;

  constructor(components: MessengerComponents, options: MembersOptions & { readonly clusterId: string }) {
    const { id, clusterId } = options;
    const { timers, logger, transport, leadership, state } = components;
    this.#c = components;
    this.#id = id;
    this.#clusterId = clusterId;
    this.members = new Members(transport, options);
    this.silence = new SilenceReport(timers);
    this.stalls = new StallWatch(components, id);
    this.#lease = new LeaseClock(id);
    this.permit = new BlockPermit((peer) =>
      this.#lease.valid(leadership.standing.term, state.applied.confState, timers.nowMs(), peer),
    );
    this.#sender = new ThriftySender({ timers, send: (messages) => this.#transmit(messages) }, id);
    this.#termDistance = new TermDistance(logger, (other) => this.members.isMember(other));
  }

  /** `index`: the configuration is in force at this applied entry. */
  configure(confState: RaftConfState, index: number): void {
    this.#c.gate.admissions.configure(confState, index);
    this.members.update(confState);
    this.#sender.configure(confState);
  }

  onCommit(index: number): void {
    this.#sender.onCommit(index);
  }

  /** Sends the messages of a Ready. Some appends are held for a while; see ThriftySender. */
  send(messages: readonly RaftMessage[]): void {
    const { timers, checks, snapshots, disk } = this.#c;
    if (messages.every(isReplication)) {
      for (const message of messages) this.members.onSend(message);
      this.#sender.send(messages);
      return;
    }
    const others = this.abstention.outgoing(messages).filter((m) => m.type !== RaftMessageType.SNAPSHOT);
    if (others.length > 0) {
      for (const message of others) this.members.onSend(message);
      // The lease counts from before the sending.
      this.#lease.onSend(others, timers.nowMs());
      this.#sender.send(this.silence.outgoing(checks.outgoing(disk.outgoing(others))));
    }
    for (const { type, to } of messages) {
      if (type === RaftMessageType.SNAPSHOT) snapshots.send(to as ServerId);
    }
  }

  #transmit(messages: readonly RaftMessage[]): void {
    const copies = this.#c.gate.outgoing(messages);
    for (const message of copies) if (this.permit.gives(message)) message.mayBlock = true;
    this.#c.transport.send(copies);
  }

  /** Drops held messages, because this replica no longer leads. */
  drop(): void {
    this.#sender.drop();
  }

  /**
   * Passes valid messages to the core. `congested`: too many entries wait to be applied. Throws
   * RaftMessageRefusedError.
   */
  receive(
    messages: readonly RaftMessage[],
    from: Parameters<RaftReceiver['onMessages']>[1],
    congested: boolean,
  ): void {
    const { core, state, leadership, logger, checks, gate, disk } = this.#c;
    const { id, address, clusterId } = from;
    if (clusterId !== this.#clusterId) {
      logger.warn({ from: id, cluster: clusterId }, 'dropped messages of another cluster');
      return;
    }
    const wrong = raftEnvelope({ clusterId, from: id, fromAddress: address, messages: [...messages] });
    if (wrong !== undefined) throw new RaftMessageRefusedError(textOf(wrong));
    const { voters, votersOutgoing } = state.applied.confState;
    const joining = voters.length === 0;
    const alone = voters.length === 1 && voters[0] === this.#id && votersOutgoing.length === 0;
    const { term } = leadership.standing;
    this.members.meet(id, address, from.reachedAt);
    this.stalls.heard(id);
    for (const message of messages) {
      const fault = raftMessage(message);
      if (fault !== undefined) {
        logger.warn({ from: id, fault: textOf(fault) }, 'dropped an invalid message');
        continue;
      }
      this.members.onReceive(message);
      if (!gate.admits(message)) continue;
      // A sole voter cannot have missed the addition of a member. After a forced recovery, the
      // former members must not replace its log before it has applied the new epoch.
      if (alone && !this.members.isMember(id)) {
        if (this.#c.watch.provesOldConfiguration(message)) this.#c.onOldConfiguration(id);
        continue;
      }
      // A joining replica may be a former member that lost its votes with its disk. So it must not
      // vote. Its vote is not needed, because a member has caught up before it becomes a voter.
      // A readmitted member may vote, because its admission stands in for what it has lost.
      if (joining && !this.#c.isReadmitted && isVoteRequest(message)) continue;
      // New entries are dropped while congested. The leader sends them again. Its heartbeats are
      // still answered, so it keeps its leadership.
      if (congested && message.type === RaftMessageType.APPEND && message.entries.length > 0) continue;
      core.step(message);
      if (!joining) this.#termDistance.onReceive(message, term);
      checks.onReceive(message);
      disk.onReceive(message);
      if (message.term >= term) this.silence.onReceive(message);
      this.#lease.onReceive(message);
      this.#sender.onReceive(message);
      this.permit.onReceive(message);
    }
  }

  /** Called when messages to a peer may have been lost. */
  reportUnreachable(id: ServerId): void {
    this.#c.core.reportUnreachable(id);
    this.#sender.unreachable(id);
  }

  /** Whether a quorum has answered this leader so recently that no other leader can exist. */
  leaseValid(): boolean {
    const { core, state, leadership, timers } = this.#c;
    const { term } = leadership.standing;
    return core.leaseValid() && this.#lease.valid(term, state.applied.confState, timers.nowMs());
  }

  tick(): void {
    this.members.tick();
    this.abstention.tick(this.#c.leadership.standing.leader !== undefined);
    this.#c.watch.tick();
    this.#termDistance.tick();
    this.#c.gate.tick();
  }

  alarm(): string | undefined {
    return (
      this.#c.gate.alarm() ?? this.#c.watch.alarm() ?? this.members.alarm() ?? this.#termDistance.alarm()
    );
  }
}
