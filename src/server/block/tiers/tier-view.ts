import { candidateOf, crowdedPositions } from '../../../core/tiers/members.ts';
import { activeTier, codeOf, NO_TIERS } from '../../../core/tiers/tier.ts';
import type { BlockNodeState } from '../../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode, type ClusterStamp } from '../../../gen/ringfs/v1/namespace.ts';
import type { Form, Tier, TiersRow, TiersState } from '../../../gen/ringfs/v1/tiers.ts';
import type { Clock } from '../../../ports/clock.ts';

/** A range of block ids, by their first bytes. */
export interface Share {
  readonly from: Uint8Array;
  /** Empty: to the last one. */
  readonly below: Uint8Array;
}

/** The tiers and the nodes, as the leader told them last. */
export class TierView {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #nodeId: string;
  #nodes = new Map<string, BlockNodeState>();
  #absentSinceMs = new Map<string, number>();
  row: TiersRow = NO_TIERS;
  dueBelow = 0;
  /** Names the history of the cluster. It changes with a recovery. */
  epoch = '';
  /** Of the cluster. Two clusters may have one id, but not one identity. */
  identity = '';
  level = 0;

  constructor(clock: Pick<Clock, 'nowMs'>, nodeId: string) {
    this.#clock = clock;
    this.#nodeId = nodeId;
  }

  update(
    nodes: readonly BlockNodeState[],
    state: TiersState | undefined,
    cluster: ClusterStamp | undefined,
  ): void {
    this.row = state?.row ?? NO_TIERS;
    this.dueBelow = state?.dueBelow ?? 0;
    this.epoch = cluster?.epoch ?? '';
    this.identity = cluster?.identity ?? '';
    this.level = cluster?.level ?? 0;
    this.#nodes = new Map(nodes.map((node) => [node.info?.id ?? '', node]));
    const [before, nowMs] = [this.#absentSinceMs, this.#clock.nowMs()];
    const absent = [...this.#nodes.keys()].filter((id) => !this.isPresent(id));
    this.#absentSinceMs = new Map(absent.map((id) => [id, before.get(id) ?? nowMs]));
  }

  /** False until the leader has answered a report. */
  get known(): boolean {
    return this.#nodes.size > 0;
  }

  get active(): Tier | undefined {
    return activeTier(this.row);
  }

  get nodes(): BlockNodeState[] {
    return [...this.#nodes.values()];
  }

  node(id: string): BlockNodeState | undefined {
    return this.#nodes.get(id);
  }

  isPresent(id: string): boolean {
    const node = this.#nodes.get(id);
    return node?.alive === true && node.mode !== BlockNodeMode.REMOVED;
  }

  /** Of the living nodes. */
  get addresses(): string[] {
    return [...this.#nodes].flatMap(([id, { info }]) => (this.isPresent(id) && info?.address) || []);
  }

  /** This node has the first share. It does the work that one node does for all. */
  get isFirst(): boolean {
    return this.share?.from.every((byte) => byte === 0) === true;
  }

  /** The positions of a form that have to leave their failure domain. */
  crowded(form: Form): number[] {
    const members = form.fragments.map(({ node }) => this.#nodes.get(node));
    return crowdedPositions(
      members.map((node) => node && candidateOf(node)),
      codeOf(form).parity,
    );
  }

  absentMs(id: string): number {
    return this.#clock.nowMs() - (this.#absentSinceMs.get(id) ?? this.#clock.nowMs());
  }

  /**
   * The forms that this node looks after: an equal part for each living node. Views may differ for
   * a moment. That is safe, because each change of a row names the form that it replaces.
   */
  get share(): Share | undefined {
    const living = [...this.#nodes.keys()].filter((id) => this.isPresent(id)).sort();
    const at = living.indexOf(this.#nodeId);
    if (at < 0) return undefined;
    const bound = (part: number): Uint8Array => {
      const number = Math.floor((part * 2 ** 24) / living.length);
      return Uint8Array.of(number >>> 16, number >>> 8, number);
    };
    return { from: bound(at), below: at + 1 === living.length ? new Uint8Array(0) : bound(at + 1) };
  }
}
