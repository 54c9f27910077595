import { groupBy } from '../../base/get-or-insert.ts';
import { DIGESTS_PER_CALL_MAX } from '../../base/limits.ts';
import { pagesOf, partsOf } from '../../content/id-ranges.ts';
import { isSameDigest } from '../../content/range-digests.ts';
import type { RangeDigest } from '../../gen/ringfs/v1/block.ts';
import type { BlockEntry, BlockStore } from '../../ports/block-store.ts';
import { type Amount, NONE, plus } from './drain.ts';
import { REPAIR_PAGE_BLOCKS } from './limits.ts';
import { type OwnedRange, OwnersInOrder } from './owners-in-order.ts';
import type { PeerCopies } from './peer-copies.ts';
import type { RingDriver } from './ring-driver.ts';

/** A range whose digests differ is compared again in so many parts. */
const PARTS = 16;

interface Components {
  readonly store: Pick<BlockStore, 'list' | 'digest'>;
  readonly ring: RingDriver;
  readonly peers: Pick<PeerCopies, 'digests'>;
}

interface Options {
  readonly nodeId: string;
  readonly replicas: number;
  /** Owners of each block in a whole ring. */
  readonly ownersExpected: () => number;
}

/** A part of the copies of this node. */
export interface Compared {
  /** Copies that all owners have, as equal digests show. */
  readonly agreed: Amount;
  /** The part of `agreed` with fewer owners than a whole ring has. */
  readonly lackingOwners: Amount;
  /** Copies that an owner may lack. There may be none. */
  readonly page: readonly BlockEntry[];
}

/**
 * All copies of this node, in the order of their identifiers. It lists only those in ranges where
 * the digest of another owner differs. Throws the errors of the ring and of the store.
 */
export async function* differences(c: Components, options: Options): AsyncGenerator<Compared, void> {
  let [agreed, lackingOwners] = [NONE, NONE];
  let page: BlockEntry[] = [];
  for await (const ranges of batchesOf(new OwnersInOrder(c.ring, options.replicas).heldRanges(c.store))) {
    for await (const found of compare(c, options, ranges)) {
      if (page.length + found.page.length > REPAIR_PAGE_BLOCKS) {
        yield { agreed, lackingOwners, page };
        [agreed, lackingOwners, page] = [NONE, NONE, []];
      }
      agreed = plus(agreed, found.agreed);
      lackingOwners = plus(lackingOwners, found.lackingOwners);
      page.push(...found.page);
    }
  }
  if (agreed.blocks + page.length > 0) yield { agreed, lackingOwners, page };
}

async function* batchesOf(ranges: AsyncIterable<OwnedRange>): AsyncGenerator<OwnedRange[], void> {
  const batch: OwnedRange[] = [];
  for await (const range of ranges) if (batch.push(range) === DIGESTS_PER_CALL_MAX) yield batch.splice(0);
  yield batch;
}

async function* compare(
  c: Components,
  options: Options,
  ranges: readonly OwnedRange[],
): AsyncGenerator<Compared, void> {
  const answers = await askOwners(c, options, ranges);
  for (const range of ranges) {
    const own = await c.store.digest(range);
    const others = answers.filter((answer) => answer.range === range).map(({ digest }) => digest);
    const hasOwners = range.owners.length >= options.ownersExpected();
    const parts = partsOf(range, PARTS).map((part) => ({ ...part, owners: range.owners }));
    // If an owner lacks most of the copies, all parts would differ too.
    const isClose = others.every((other) => other !== undefined && 2 * other.blocks > own.blocks);
    if (others.every((other) => other !== undefined && isSameDigest(own, other))) {
      yield { agreed: own, lackingOwners: hasOwners ? NONE : own, page: [] };
    } else if (isClose && own.blocks > REPAIR_PAGE_BLOCKS && parts.length > 1) {
      yield* compare(c, options, parts);
    } else {
      for await (const page of pagesOf(c.store, REPAIR_PAGE_BLOCKS, range)) {
        yield { agreed: NONE, lackingOwners: NONE, page };
      }
    }
  }
}

/** One call for each other owner. The digest is undefined if the owner gives none. */
async function askOwners(
  { peers }: Components,
  { nodeId }: Options,
  ranges: readonly OwnedRange[],
): Promise<{ readonly range: OwnedRange; readonly digest: RangeDigest | undefined }[]> {
  const questions = ranges.flatMap((range) =>
    range.owners.filter((owner) => owner.nodeId !== nodeId).map((owner) => ({ range, owner })),
  );
  const calls = [...groupBy(questions, ({ owner }) => owner.nodeId).values()].map(async (asked) => {
    const digests = await peers.digests(
      asked[0]!.owner,
      asked.map(({ range }) => range),
    );
    return asked.map(({ range }, at) => ({ range, digest: digests?.[at] }));
  });
  return (await Promise.all(calls)).flat();
}
