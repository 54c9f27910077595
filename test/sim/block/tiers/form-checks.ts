import { toHex } from '../../../../src/base/bytes.ts';
import type { BlockId } from '../../../../src/base/ids.ts';
import { parseFragment } from '../../../../src/content/erasure/fragments.ts';
import { formName, fragmentName, parseObjectName } from '../../../../src/core/tiers/names.ts';
import { activeTier, isActive, tierOf } from '../../../../src/core/tiers/tier.ts';
import type { Form } from '../../../../src/gen/ringfs/v1/tiers.ts';
import type { SimMetadata } from '../metadata.ts';
import type { SimNode } from '../node.ts';
import type { SimTiers } from './sim-tiers.ts';

const intact = new WeakMap<Uint8Array, ReturnType<typeof parseFragment>>();

function fragmentAt({ disk }: SimNode, name: string): ReturnType<typeof parseFragment> {
  const bytes = disk.fragments.objects.get(name);
  if (bytes !== undefined && !intact.has(bytes)) intact.set(bytes, parseFragment(bytes));
  return bytes && intact.get(bytes);
}

/** Compares the rows of forms with the buckets and disks. */
export class FormChecks {
  readonly #metadata: SimMetadata;
  readonly #tiers: SimTiers;
  readonly #members: () => readonly SimNode[];

  constructor(metadata: SimMetadata, tiers: SimTiers, members: () => readonly SimNode[]) {
    this.#metadata = metadata;
    this.#tiers = tiers;
    this.#members = members;
  }

  /** Whether the row of the block names a form that can be read, also without that node. */
  isReadable(id: BlockId, without?: SimNode): boolean {
    const form = this.#metadata.formOf(id);
    return form !== undefined && this.#parts(id, form, without).length >= Math.max(1, form.dataFragments);
  }

  /** The active tier has a form of the block. */
  isCold(id: BlockId): boolean {
    const form = this.#metadata.formOf(id);
    return form !== undefined && form.tier === activeTier(this.#metadata.tiers())?.id;
  }

  /** The names of the parts of a form that are where its row says. */
  #parts(id: BlockId, form: Form, without?: SimNode): string[] {
    const { bucket } = tierOf(this.#metadata.tiers(), form) ?? {};
    if (bucket !== undefined) {
      const { content, damaged } = this.#tiers.buckets.get(bucket.name)!;
      return [formName(id, form)].filter((name) => content.objects.has(name) && !damaged.has(name));
    }
    return form.fragments.flatMap(({ node }, at) => {
      const member = this.#members().find((each) => each.name === node && each !== without);
      return member && fragmentAt(member, fragmentName(id, form, at)) ? fragmentName(id, form, at) : [];
    });
  }

  /**
   * Blocks with a form, named or not yet, that has just enough fragments with those of this node.
   */
  needing(node: SimNode): BlockId[] {
    const others = this.#members().filter((other) => other !== node);
    return [...node.disk.fragments.objects.keys()].flatMap((name) => {
      const [fragment, id] = [fragmentAt(node, name), toHex(parseObjectName(name, '')!.blockId) as BlockId];
      if (this.isReadable(id) && !this.isReadable(id, node)) return id;
      // All fragments of a new form have one index, and those of a rebuild another.
      const [start, index] = [name.split('.').slice(0, 2).join('.'), name.split('.').at(-1)];
      const left = others.flatMap((other) =>
        [...other.disk.fragments.objects.keys()].filter(
          (each) => each.startsWith(start) && each.endsWith(`.${index}`) && fragmentAt(other, each),
        ),
      );
      return left.length === (fragment?.data ?? 0) - 1 ? id : [];
    });
  }

  /** What is not as it must be once the faults have ended. */
  unsettled(): string | undefined {
    const row = this.#metadata.tiers();
    const active = activeTier(row);
    const busy = row.tiers.find(
      (tier) => tier.use!.deadForms > 0 || (!isActive(tier) && tier.use!.forms > 0),
    );
    if (busy !== undefined) return `${busy.name} has ${JSON.stringify(busy.use)}`;
    for (const id of active === undefined ? [] : this.#metadata.referenced()) {
      const form = this.#metadata.formOf(id);
      if (form === undefined) return `${id.slice(0, 6)} is not converted`;
      if (this.#parts(id, form).length < Math.max(1, form.fragments.length)) {
        return `${id.slice(0, 6)} is not whole`;
      }
      const holder = this.#members().find(({ disk }) => disk.has(id));
      if (holder !== undefined) return `${holder.name} keeps a copy of the cold block ${id.slice(0, 6)}`;
    }
    return undefined;
  }

  /**
   * Objects in the buckets of the present tiers, requests that may still bring one, and fragments.
   */
  objects(): number {
    const buckets = this.#metadata
      .tiers()
      .tiers.flatMap(({ bucket }) => (bucket ? this.#tiers.buckets.get(bucket.name)! : []));
    return [
      ...buckets.map(({ content, pending }) => content.objects.size - 1 + pending),
      ...this.#members().map(({ disk }) => disk.fragments.objects.size),
    ].reduce((sum, count) => sum + count, 0);
  }
}
