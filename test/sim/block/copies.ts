import type { BlockId } from '../../../src/base/ids.ts';
import type { BlockEntry } from '../../../src/ports/block-store.ts';
import { Violation, type World } from '../harness/world.ts';
import type { SimMetadata } from './metadata.ts';
import type { SimNode } from './node.ts';
import type { BlocksCounts } from './options.ts';
import { Places } from './places.ts';

/** Maximum time between asking the other owners for their copies and dropping one's own. */
const CONFIRMED_MS_MAX = 15_000;

export interface CopyChecksComponents {
  readonly world: World;
  readonly counts: BlocksCounts;
  readonly metadata: SimMetadata;
  /** All nodes that ever existed. */
  readonly nodes: () => readonly SimNode[];
  readonly hasGood: (node: SimNode, id: BlockId) => boolean;
  /** Absent without tiers. The active one has the block. */
  readonly isCold: ((id: BlockId) => boolean) | undefined;
}

/** Checks that the copies of blocks are on the right nodes. */
export class CopyChecks {
  readonly #c: CopyChecksComponents;
  readonly #replicas: number;

  constructor(components: CopyChecksComponents, replicas: number) {
    this.#c = components;
    this.#replicas = replicas;
  }

  /**
   * Checks a drop of an excess copy. Enough other nodes must have a copy with at least the same
   * index. A node that lost its copy in another way since it confirmed it also counts.
   */
  onDrop(node: SimNode, { id, uploadedAt }: BlockEntry, beganMs: number): void {
    const { world, counts, nodes } = this.#c;
    // A form may be the reason, also one that is gone by now.
    if (this.#c.isCold !== undefined) {
      return void world.trace(`${node.name} drops ${id.slice(0, 6)} with ${uploadedAt}`);
    }
    counts.dropped++;
    world.trace(`${node.name} drops its copy of ${id.slice(0, 6)} with ${uploadedAt}`);
    const sinceMs = beganMs - CONFIRMED_MS_MAX;
    const others = nodes().filter((other) => {
      if (other === node) return false;
      const { disk } = other;
      return disk.goneAtMs(id) >= sinceMs || (disk.has(id) && disk.content.uploadedAt.get(id)! >= uploadedAt);
    });
    if (others.length >= this.#replicas) return;
    const names = others.map(({ name }) => name).join();
    const what = `${node.name} dropped ${id.slice(0, 6)} with ${uploadedAt}, while the nodes with a copy were: ${names || 'none'}`;
    world.fail(new Violation('excess', what));
  }

  /** Finds a copy of a referenced block on a node that takes blocks but does not own this one. */
  excess(): string | undefined {
    const places = this.#places();
    for (const id of this.#c.metadata.referenced()) {
      const owners = places.ownersOf(id);
      if (owners.length < this.#replicas) continue;
      const extra = places.taking.find((node) => !owners.includes(node) && node.disk.has(id));
      if (extra !== undefined) return `${extra.name} keeps ${id.slice(0, 6)}, but does not own it`;
    }
    return undefined;
  }

  /**
   * Finds a referenced block that has too few good copies, owners or failure domains. A copy is
   * excused if it has gone since `excusedSinceMs`, other than by a drop. The ring lacks `absent`.
   */
  lacking(excusedSinceMs = Number.POSITIVE_INFINITY, absent?: SimNode): string | undefined {
    const replicas = this.#replicas;
    const places = this.#places(absent);
    const { taking } = places;
    const domains = new Set(taking.map((node) => places.domainOf(node))).size;
    for (const id of this.#c.metadata.referenced()) {
      if (this.#c.isCold?.(id)) continue;
      const owners = places.ownersOf(id);
      const without = owners.find(
        (node) => !this.#c.hasGood(node, id) && node.disk.goneAtMs(id) < excusedSinceMs,
      );
      if (without !== undefined) return `${without.name} lacks a good copy of ${id.slice(0, 6)}`;
      if (owners.length < Math.min(replicas, taking.length)) return `${id.slice(0, 6)} has too few owners`;
      const apart = new Set(owners.map((node) => places.domainOf(node))).size;
      if (apart < Math.min(replicas, domains)) return `${id.slice(0, 6)} is in ${apart} failure domains`;
    }
    return undefined;
  }

  get taking(): readonly SimNode[] {
    return this.#places().taking;
  }

  #places(absent?: SimNode): Places {
    const members = this.#c.nodes().filter((node) => node.isMember && node !== absent);
    return new Places(members, this.#c.metadata.registry(), this.#replicas, this.#c.isCold !== undefined);
  }
}
