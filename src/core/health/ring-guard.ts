import { DiskUse } from '../../gen/ringfs/v1/health.ts';
import type { Observation, RingNode } from './types.ts';

/** Repair needs some time to notice an absent node. Until then, no node says that it repairs. */
const REPAIR_BEGINS_MS = 60_000;

/** Decides whether the ring can do without one more node. */
export class RingGuard {
  /** Nodes that are dead or out, and whether repair has replaced their copies. */
  readonly #absent = new Map<string, { readonly sinceMs: number; isReplaced: boolean }>();

  /** To be called with each observation. */
  observe({ nodes, reports, nowMs }: Observation, out: ReadonlySet<string>): void {
    const present = nodes.filter(({ id, alive }) => alive && !out.has(id));
    const isSettled = present.every(({ id }) => reports.get(id)?.health.repairing === false);
    const absent = new Set(nodes.map(({ id }) => id));
    for (const { id } of present) absent.delete(id);
    for (const id of this.#absent.keys()) if (!absent.has(id)) this.#absent.delete(id);
    for (const id of absent) {
      const absence = this.#absent.get(id) ?? { sinceMs: nowMs, isReplaced: false };
      absence.isReplaced ||= isSettled && nowMs - absence.sinceMs >= REPAIR_BEGINS_MS;
      this.#absent.set(id, absence);
    }
  }

  /**
   * True if a majority of a block's owners can still be found without `id`, and no block can have
   * all its copies on nodes that are absent.
   */
  canSpare(id: string, { nodes, replicas, reports }: Observation, out: ReadonlySet<string>): boolean {
    const copies = Math.min(replicas, nodes.length);
    const isGone = (node: RingNode): boolean => node.id === id || !node.alive || out.has(node.id);
    const left = nodes.filter((node) => !isGone(node)).length;
    // Such a disk has no copy that could be taken away, and its node would only fail the writes.
    const disk = reports.get(id)?.health.disks.find(({ use }) => use === DiskUse.BLOCKS);
    if (disk?.unreadable === true) return left > 0;
    if (2 * left <= copies) return false;
    const domainOf = (node: RingNode): string => node.domain ?? `\n${node.id}`;
    // With fewer domains than copies, one domain can have several copies of a block.
    const unitOf = new Set(nodes.map(domainOf)).size >= copies ? domainOf : (node: RingNode) => node.id;
    const lacking = nodes.filter((node) => isGone(node) && this.#absent.get(node.id)?.isReplaced !== true);
    return new Set(lacking.map(unitOf)).size < copies;
  }
}
