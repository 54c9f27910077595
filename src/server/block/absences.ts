import { takesBlocks } from '../../core/namespace/block-nodes.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import type { Clock } from '../../ports/clock.ts';
import { RING_RECENT_MS } from './limits.ts';

interface Absence {
  readonly sinceMs: number;
  /** This node has made the copies that replace those of the absent one. */
  replaced: boolean;
}

/** The nodes that the registry takes for dead. They decide how long repair may wait. */
export class Absences {
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #delayMs: number;
  #absent = new Map<string, Absence>();
  #living: ReadonlySet<string> = new Set();
  #ringChangedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'nowMs'>, delayMs: number) {
    this.#clock = clock;
    this.#delayMs = delayMs;
  }

  ringChanged(): void {
    this.#ringChangedMs = this.#clock.nowMs();
  }

  /** Returns true if a further node has gone. Then some blocks may be down to one copy. */
  update(nodes: readonly BlockNodeState[]): boolean {
    const before = this.#absent;
    this.#living = new Set(
      nodes.flatMap((node) => (node.alive && takesBlocks(node) ? (node.info?.id ?? []) : [])),
    );
    const dead = nodes.flatMap((node) => (node.alive || !takesBlocks(node) ? [] : (node.info?.id ?? [])));
    const sinceMs = this.#clock.nowMs();
    this.#absent = new Map(dead.map((id) => [id, before.get(id) ?? { sinceMs, replaced: false }]));
    return this.#pending().length > 1 && dead.some((id) => !before.has(id));
  }

  /** True if the registry still has reports of the node. */
  isAlive(nodeId: string): boolean {
    return this.#living.has(nodeId);
  }

  /**
   * Until this time, the absent nodes are expected back. Undefined if there is none, or one has
   * been away for too long. So nodes that restart in turns do not put repair off for ever.
   */
  get expectedUntilMs(): number | undefined {
    const pending = this.#pending();
    // The registry learns of a loss some seconds after the ring.
    const untilMs =
      pending.length > 0
        ? Math.min(...pending.map(({ sinceMs }) => sinceMs)) + this.#delayMs
        : this.#ringChangedMs + Math.min(RING_RECENT_MS, this.#delayMs);
    return untilMs > this.#clock.nowMs() ? untilMs : undefined;
  }

  /** A walk that began at `startMs` has left nothing for later. */
  replaced(startMs: number): void {
    for (const absence of this.#absent.values()) absence.replaced ||= absence.sinceMs <= startMs;
  }

  #pending(): Absence[] {
    return [...this.#absent.values()].filter(({ replaced }) => !replaced);
  }
}
