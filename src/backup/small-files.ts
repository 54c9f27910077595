import { concatBytes, EMPTY_BYTES, fromHex, totalLength } from '../base/bytes.ts';
import { INLINE_BYTES_MAX, PACK_BYTES_MAX, PACKED_FILE_BYTES_MAX } from '../base/limits.ts';
import { belongsInPack } from '../client/tree/packing.ts';
import { hashBlock } from '../content/block-hash.ts';
import { smallExtents } from '../content/small-files.ts';
import { extentsByBlock, usesWholeBlock } from '../content/used-ranges.ts';
import { knownLevel, LEVEL } from '../core/namespace/level.ts';
import type { Extent } from '../gen/ringfs/v1/namespace.ts';
import type { Sealing } from '../ports/block-service.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { MetaService } from '../ports/meta-service.ts';
import { type Encrypt, PlainContent, type PlainContentComponents } from './plain-content.ts';
import type { Repository } from './repository.ts';

export interface SmallFilesComponents {
  readonly repository: Repository;
  readonly present: MetaService;
  /** Present if the cluster is encrypted. */
  readonly sealing?: Sealing | undefined;
  /** Present if the cluster is encrypted, and the backup is not. */
  readonly encrypt?: Encrypt | undefined;
  readonly blockOf: PlainContentComponents['blockOf'];
}

export interface Packs {
  readonly blocks: HashedBlock[];
  /** The extents that a commit has in place of an extent of the backup. */
  readonly places: Map<Extent, Extent[]>;
}

/** Whether the block of these extents of one file is all of a small file, and may join a pack. */
const isLoose = (extents: readonly Extent[]): boolean =>
  extents.every(({ packable }) => packable === true) && usesWholeBlock(extents);

/** Bytes for a pack, and the extents that will refer to them. Their `blockOffset` begins there. */
interface Member {
  readonly data: Uint8Array;
  readonly extents: Extent[];
}

/**
 * A backup has a small file inline, or as a block of its own. A restore joins both kinds to packs,
 * because a put costs a sync on each owner. See docs/internals/packs.md.
 */
export class SmallFiles {
  readonly #c: SmallFilesComponents;
  /** Extents whose block goes into a pack as it is, with the paths of their files. */
  readonly #loose = new WeakMap<Extent, Uint8Array>();
  /** Extents of whole encrypted files, which become sealed pieces. */
  readonly #unsealed = new WeakMap<Extent, { readonly path: Uint8Array; readonly all: readonly Extent[] }>();
  readonly #plain: PlainContent | undefined;

  constructor(components: SmallFilesComponents) {
    const { encrypt } = components;
    this.#c = components;
    this.#plain = encrypt && new PlainContent({ ...components, encrypt });
  }

  /**
   * Takes the extents of one operation that `packsOf` will place, and returns the others. `size` is
   * that of the file.
   */
  take(extents: readonly Extent[], path: Uint8Array, size: number): Extent[] {
    if (this.#plain !== undefined) return this.#plain.take(extents, path, this.#seals(extents, size));
    return [...extentsByBlock(extents).values()]
      .filter((uses) => !this.#takes(uses, path, uses.length === extents.length ? size : undefined))
      .flat();
  }

  /** Whether these extents are a whole small file, and the cluster can have it as sealed pieces. */
  #seals(extents: readonly Extent[], size: number | undefined): boolean {
    const { sealing, present } = this.#c;
    const isWhole = totalLength(extents) === size && size <= PACKED_FILE_BYTES_MAX;
    return isWhole && sealing !== undefined && knownLevel(present.stamp) >= LEVEL.sealedPieces;
  }

  /**
   * Whether `packsOf` will place these extents of one block and one file, so that the ring does not
   * need the block. `size` is that of the file, if its operation has no other extents.
   */
  #takes(extents: readonly Extent[], path: Uint8Array, size: number | undefined): boolean {
    if (extents[0]!.blockLength > PACKED_FILE_BYTES_MAX) return false;
    if (this.#c.sealing === undefined) {
      if (!isLoose(extents)) return false;
      for (const extent of extents) this.#loose.set(extent, path);
      return true;
    }
    if (!this.#seals(extents, size)) return false;
    for (const extent of extents) this.#unsealed.set(extent, { path, all: extents });
    return true;
  }

  /** `extents` are those of one commit. Throws DamageError and ObjectStoreError. */
  async packsOf(extents: readonly Extent[]): Promise<Packs> {
    if (this.#plain !== undefined) return await this.#encrypted(this.#plain, extents);
    const { repository, blockOf } = this.#c;
    const places: Packs['places'] = new Map();
    const members: Member[] = [];
    const byBlock = extentsByBlock(
      extents.filter((each) => this.#loose.has(each) || this.#unsealed.has(each)),
    );
    const found = await repository.smallBlocks(byBlock.keys());
    for (const [id, uses] of byBlock) {
      const first = uses[0]!;
      const path = this.#loose.get(first) ?? this.#unsealed.get(first)!.path;
      const block = await blockOf(first, path, found.get(id));
      if (this.#loose.has(first)) members.push(memberOf(block.data, uses, places));
      else members.push(...this.#sealed(repository.contentOf(block), uses, places));
    }
    const inline = this.#c.sealing === undefined ? extents.filter(belongsInPack) : [];
    if (members.length > 0 || totalLength(inline) > INLINE_BYTES_MAX) {
      for (const extent of inline) members.push(memberOf(extent.inline, [extent], places));
    }
    return { blocks: joined(members), places };
  }

  async #encrypted(plain: PlainContent, extents: readonly Extent[]): Promise<Packs> {
    const places: Packs['places'] = new Map();
    const members: Member[] = [];
    const blocks: HashedBlock[] = [];
    await plain.rewrite(extents, {
      seal: (all, content) => members.push(...this.#pieces(all, content, places)),
      move: (block, moved) => {
        blocks.push(block);
        for (const [extent, place] of moved) places.set(extent, [place]);
      },
    });
    return { blocks: [...blocks, ...joined(members)], places };
  }

  /** The pieces of the files in one block. */
  #sealed(content: Uint8Array, uses: readonly Extent[], places: Packs['places']): Member[] {
    const members: Member[] = [];
    for (const use of uses) {
      const { all } = this.#unsealed.get(use)!;
      if (use !== all[0]) continue;
      const parts = all.map(({ blockOffset, length }) => content.subarray(blockOffset, blockOffset + length));
      members.push(...this.#pieces(all, concatBytes(parts), places));
    }
    return members;
  }

  /** Replaces `all` extents of a file. Pieces that are too small for a pack stay inline. */
  #pieces(all: readonly Extent[], content: Uint8Array, places: Packs['places']): Member[] {
    const pieces = smallExtents(this.#c, content);
    for (const extent of all) places.set(extent, extent === all[0] ? pieces : []);
    return belongsInPack(pieces[0]!) ? pieces.map((piece) => ({ data: piece.inline, extents: [piece] })) : [];
  }
}

function memberOf(data: Uint8Array, uses: readonly Extent[], places: Packs['places']): Member {
  const extents = uses.map((use) => ({ ...use }));
  for (const [at, use] of uses.entries()) places.set(use, [extents[at]!]);
  return { data, extents };
}

/** Makes the packs, and changes the extents of the members to refer to them. */
function joined(members: readonly Member[]): HashedBlock[] {
  const groups: Member[][] = [];
  let bytes = 0;
  for (const member of members) {
    bytes += member.data.length;
    if (groups.length === 0 || bytes > PACK_BYTES_MAX) {
      groups.push([]);
      bytes = member.data.length;
    }
    groups.at(-1)!.push(member);
  }
  return groups.map((group) => {
    const pack = hashBlock(concatBytes(group.map(({ data }) => data)));
    const place = {
      blockId: fromHex(pack.id),
      blockLength: pack.data.length,
      inline: EMPTY_BYTES,
      packable: true,
    };
    let start = 0;
    for (const { data, extents } of group) {
      for (const extent of extents) Object.assign(extent, place, { blockOffset: start + extent.blockOffset });
      start += data.length;
    }
    return pack;
  });
}
