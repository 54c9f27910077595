import { isLoadedAfter } from '../../../core/namespace/cluster-copies.ts';
import { awaitsEpoch, identityOf } from '../../../core/namespace/identity.ts';
import { LEVEL, levelOf, releaseRefusal } from '../../../core/namespace/level.ts';
import type { RaftMessage, RaftSender } from '../../../gen/ringfs/v1/raft.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { AdmissionGate } from './admission-gate.ts';

/** An alarm ends this many ticks after the last message that was turned away. */
const ALARM_TICKS = 100;
/** Bounds the memory for senders, whose names come from the network. */
const PEERS_MAX = 256;

export interface PeerGateOptions {
  /** The highest level that this replica knows. */
  readonly levelMax: number;
  readonly cluster: ClusterRow | undefined;
  readonly admissions: AdmissionGate;
}

/**
 * Keeps out replicas that cannot share a log with this one: those of another cluster or epoch,
 * those of too old a release, and replaced stores. Each message says what its sender is. Raft
 * takes a message that is turned away for a lost one, so this never affects its safety.
 */
export class PeerGate {
  readonly levelMax: number;
  readonly #logger: Logger;
  readonly admissions: AdmissionGate;
  readonly #levels = new Map<string, number>();
  readonly #turnedAway = new Map<string, { readonly problem: string; ticks: number }>();
  #level: number = LEVEL.base;
  #self: RaftSender;

  constructor(logger: Logger, { levelMax, cluster, admissions }: PeerGateOptions) {
    this.admissions = admissions;
    this.levelMax = levelMax;
    this.#logger = logger;
    this.#self = { levelMax };
    this.follow(cluster);
  }

  /** The level of the rows of this replica. */
  get level(): number {
    return this.#level;
  }

  /** Takes the cluster row whenever it may have changed. */
  follow(cluster: ClusterRow | undefined): void {
    if (cluster === undefined) return;
    this.#level = levelOf(cluster);
    const history = awaitsEpoch(cluster)
      ? { loadedIndex: cluster.version }
      : { epoch: cluster.epoch?.id ?? '', epochIndex: cluster.epoch?.index };
    this.#self = { levelMax: this.levelMax, identity: identityOf(cluster), ...history };
  }

  /** The highest level that a peer knew at its last message. Undefined if it has sent none. */
  levelMaxOf(id: string): number | undefined {
    return this.#levels.get(id);
  }

  outgoing(messages: readonly RaftMessage[]): RaftMessage[] {
    const { admissions } = this;
    if (this.#self.admittedThrough !== admissions.through) {
      this.#self = { ...this.#self, admittedThrough: admissions.through };
    }
    const sender = this.#self;
    return messages.map((message) => ({
      ...message,
      sender,
      admittedAt: admissions.recordedFor(message.to),
    }));
  }

  admits(message: RaftMessage): boolean {
    const { from, sender = { levelMax: LEVEL.base } } = message;
    if (this.#levels.size < PEERS_MAX || this.#levels.has(from)) this.#levels.set(from, sender.levelMax);
    const problem = this.#problemOf(from, sender);
    if (problem === undefined) {
      this.#turnedAway.delete(from);
      return this.admissions.admits(message);
    }
    if (!this.#levels.has(from)) return false;
    if (!this.#turnedAway.has(from)) this.#logger.error({ from }, problem);
    this.#turnedAway.set(from, { problem, ticks: 0 });
    return false;
  }

  #problemOf(from: string, sender: RaftSender): string | undefined {
    const { levelMax, identity, epoch } = sender;
    if (differ(identity, this.#self.identity)) {
      return `${from} has the metadata of another cluster of the same name: check the data directories of both servers`;
    }
    if (
      differ(epoch, this.#self.epoch) ||
      isLoadedAfter(sender, this.#self) ||
      isLoadedAfter(this.#self, sender)
    ) {
      return `a recovery lies between the metadata of ${from} and that of this server: stop the one that was not recovered, move its folder meta away, and start it with --join`;
    }
    const outdated = releaseRefusal(from, levelMax);
    if (outdated !== undefined || levelMax >= this.#level) return outdated;
    return `${from} runs a RingFS that does not know cluster level ${this.#level}, and is left out: upgrade it`;
  }

  tick(): void {
    for (const [id, turnedAway] of this.#turnedAway) {
      if (++turnedAway.ticks > ALARM_TICKS) this.#turnedAway.delete(id);
    }
  }

  alarm(): string | undefined {
    const [first] = this.#turnedAway.values();
    return first?.problem;
  }
}

const differ = (a: string | undefined, b: string | undefined): boolean =>
  a !== undefined && b !== undefined && a !== b;
