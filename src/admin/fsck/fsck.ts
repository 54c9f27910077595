import { TaskGroup } from '../../base/async.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { FINDINGS_TOLD_MAX, KNOWN_BLOCKS_PER_REQUEST_MAX } from '../../base/limits.ts';
import { checkNamespace, type NamespaceSums } from '../../core/namespace/check/check-namespace.ts';
import type { Finding } from '../../core/namespace/check/finding.ts';
import type { Scratch } from '../../core/namespace/check/scratch.ts';
import type { RowSource } from '../../core/namespace/types.ts';
import type { BlockFinding, Census, CopyFinding, Question, ReferencedBlock } from './census.ts';
import { DamageBook, type DamagedBlock, type Verdict } from './damage.ts';
import type { FsckPosition } from './position.ts';
import { pages, referenced } from './referenced.ts';

export interface FsckComponents {
  /** The metadata as of one index. */
  readonly rows: RowSource;
  /** Two empty stores. */
  readonly sorted: Scratch;
  readonly damage: Scratch;
  readonly census: Census;
  /** Tells which of these blocks a file refers to now. */
  readonly stillKnown: (ids: readonly Uint8Array[]) => Promise<readonly boolean[]>;
  /** Absent: the check cannot be resumed. */
  readonly position?: FsckPosition | undefined;
  readonly onProgress: (progress: FsckProgress) => void;
}

export interface FsckOptions {
  readonly replicas: number;
  /** Read and hash every copy, instead of only asking whether it exists. */
  readonly verify: boolean;
  readonly repair: boolean;
}

export interface FsckProgress {
  readonly phase: 'replicas' | 'namespace' | 'blocks' | 'repair' | 'files';
  readonly done: number;
  readonly total: number;
  readonly bytes: number;
  /** The blocks of `done` that an earlier part has read. */
  readonly readBefore?: number;
}

export type NodeSums = Record<CopyFinding, number>;

export interface FsckSums {
  /** Referenced blocks that were checked, and their size. */
  blocks: number;
  bytes: number;
  /** Blocks that had good copies on R nodes from the start. */
  good: number;
  repaired: number;
  degraded: number;
  unavailable: number;
  lost: number;
  /** Blocks that looked damaged, but lost their last reference meanwhile. */
  unreferenced: number;
}

export interface FsckResult {
  readonly namespace: NamespaceSums;
  readonly findingCount: number;
  readonly findings: readonly Finding[];
  readonly sums: FsckSums;
  /** Copies on each node before any repair, by address. */
  readonly nodes: ReadonlyMap<string, NodeSums>;
  /**
   * Highest number of owners of a block. Less than R if the ring is too small. 0 if tiers have all.
   */
  readonly ownersMax: number;
  readonly book: DamageBook;
  /** Damaged blocks that only snapshots have. `book` lists no file for them. */
  readonly damagedInSnapshots: number;
  /** Blocks that an earlier part has read and found good. This part has only asked for them. */
  readonly readBefore: number;
  /** Blocks that were good only at the second look. `nodes` has the copies of the first. */
  readonly healed: number;
}

/** Pages that are checked at a time, in a large ring. */
const LANES_MAX = 256;

/**
 * Checks the metadata and every copy of every block in use. Memory use does not grow with their
 * number.
 */
export class Fsck {
  readonly #components: FsckComponents;
  readonly #options: FsckOptions;
  readonly #book: DamageBook;
  readonly #nodes = new Map<string, NodeSums>();
  readonly #sums: FsckSums = {
    blocks: 0,
    bytes: 0,
    good: 0,
    repaired: 0,
    degraded: 0,
    unavailable: 0,
    lost: 0,
    unreferenced: 0,
  };
  #damaged = 0;
  #readBefore = 0;
  #healed = 0;
  #ownersMax = 0;

  constructor(components: FsckComponents, options: FsckOptions) {
    this.#components = components;
    this.#options = options;
    this.#book = new DamageBook(components.damage);
  }

  /** Throws if the ring or the metadata cluster cannot be reached. */
  async run(): Promise<FsckResult> {
    const { rows, sorted, onProgress } = this.#components;
    onProgress({ phase: 'namespace', done: 0, total: 0, bytes: 0 });
    const findings: Finding[] = [];
    let findingCount = 0;
    const namespace = await checkNamespace(rows, sorted, (finding) => {
      if (findingCount++ < FINDINGS_TOLD_MAX) findings.push(finding);
    });
    await this.#checkBlocks(namespace.blocks);
    let done = 0;
    for await (const page of pages(this.#book.blocks(), true)) {
      await this.#settlePage(page);
      done += page.length;
      onProgress({ phase: 'repair', done, total: this.#damaged, bytes: 0 });
    }
    onProgress({ phase: 'files', done: 0, total: 0, bytes: 0 });
    const damagedInSnapshots = await this.#book.findRanges(rows, sorted);
    return {
      damagedInSnapshots,
      readBefore: this.#readBefore,
      healed: this.#healed,
      namespace,
      findingCount,
      findings,
      sums: this.#sums,
      nodes: this.#nodes,
      ownersMax: this.#ownersMax,
      book: this.#book,
    };
  }

  /**
   * Neighbouring ids have the same owners. So each lane has a range of its own, and other nodes.
   */
  async #checkBlocks(total: number): Promise<void> {
    const { sorted, census, onProgress } = this.#components;
    const lanes = Math.min(LANES_MAX, Math.ceil(census.nodeCount / this.#options.replicas) || 1);
    const bound = (lane: number): number => Math.floor((256 * lane) / lanes);
    const checks = new TaskGroup(lanes);
    const check = async (lane: number): Promise<void> => {
      const blocks = referenced(sorted, bound(lane), bound(lane + 1));
      for await (const page of pages(blocks, this.#options.verify)) {
        if (checks.hasFailed) return;
        await this.#checkPage(lane, page);
        const { blocks: done, bytes } = this.#sums;
        onProgress({ phase: 'blocks', done, total, bytes, readBefore: this.#readBefore });
      }
    };
    for (let lane = 0; lane < lanes; lane++) checks.add(() => check(lane));
    await checks.finish();
  }

  async #checkPage(lane: number, page: readonly ReferencedBlock[]): Promise<void> {
    const { census, position } = this.#components;
    const { verify, replicas } = this.#options;
    // The copies that an earlier part has read may be gone since, so they are still asked for.
    const read = (await position?.readBefore(lane, page)) ?? new Set();
    const findings = [
      ...(await census.take([...read], 'presence')),
      ...(await census.take(
        page.filter((block) => !read.has(block)),
        verify ? 'verify' : 'presence',
      )),
    ];
    this.#readBefore += read.size;
    const suspects: Uint8Array[] = [];
    for (const finding of findings) {
      this.#sums.blocks++;
      this.#sums.bytes += finding.length;
      this.#count(finding);
      const isGood = this.#verdict(finding) === undefined;
      // An owner that is absent from the ring has a copy that was not read.
      const isPartial =
        finding.form === undefined && finding.copies.length < Math.min(replicas, census.nodeCount);
      if (!isGood || isPartial) suspects.push(finding.id);
      if (isGood) {
        this.#sums.good++;
        continue;
      }
      this.#damaged++;
      await this.#book.put({ ...finding, verdict: 'degraded' });
    }
    position?.note(lane, page.at(-1)!.id, suspects);
  }

  /**
   * Checks damaged blocks a second time, and repairs them. At the first check, some were being
   * copied, moved or deleted.
   */
  async #settlePage(page: readonly DamagedBlock[]): Promise<void> {
    const { verify, repair } = this.#options;
    const blocks = await this.#referencedNow(page);
    this.#components.census.forget(blocks);
    const before = await this.#look(blocks, verify ? 'verify' : 'presence');
    const after = repair ? await this.#look(blocks, 'heal') : before;
    const damaged: DamagedBlock[] = [];
    for (const [i, block] of blocks.entries()) {
      if (this.#verdict(before[i]!) === undefined) {
        // The ring has repaired the block meanwhile.
        this.#healed++;
        this.#sums.good++;
        await this.#book.drop(block.id);
        continue;
      }
      const verdict = this.#verdict(after[i]!) ?? 'repaired';
      // The report has the copies as they were before the repair.
      damaged.push({ ...block, copies: before[i]!.copies, form: before[i]!.form, verdict });
    }
    // `ringfs gc --now` may have deleted a block since the first question.
    for (const block of await this.#referencedNow(damaged)) {
      this.#sums[block.verdict]++;
      await this.#book.put(block);
    }
  }

  async #referencedNow(page: readonly DamagedBlock[]): Promise<DamagedBlock[]> {
    const blocks: DamagedBlock[] = [];
    for (let i = 0; i < page.length; i += KNOWN_BLOCKS_PER_REQUEST_MAX) {
      const part = page.slice(i, i + KNOWN_BLOCKS_PER_REQUEST_MAX);
      const known = await this.#components.stillKnown(part.map(({ id }) => id));
      for (const [k, block] of part.entries()) {
        if (known[k] === true) blocks.push(block);
        else {
          this.#sums.unreferenced++;
          await this.#book.drop(block.id);
        }
      }
    }
    return blocks;
  }

  async #look(blocks: readonly ReferencedBlock[], question: Question): Promise<BlockFinding[]> {
    const { census } = this.#components;
    const found = await census.take(blocks, question);
    const none = found.filter((finding) => !isReadable(finding));
    if (none.length === 0) return found;
    // Nodes that are not owners must not fetch copies.
    const elsewhere = await census.elsewhere(none, question === 'presence' ? 'presence' : 'verify');
    const further = new Map(elsewhere.map((finding) => [finding.id, finding]));
    return found.map((finding) => further.get(finding.id) ?? finding);
  }

  /** Undefined if the block is not damaged. */
  #verdict(finding: BlockFinding): Exclude<Verdict, 'repaired'> | undefined {
    const owners = finding.copies.filter((copy) => copy.owner);
    if (finding.form === undefined) this.#ownersMax = Math.max(this.#ownersMax, owners.length);
    const good = owners.filter((copy) => copy.state === 'good').length;
    // If the ring has fewer nodes than copies, the report says so once, not for every block.
    const wanted = Math.min(this.#options.replicas, owners.length);
    const { form } = finding;
    const hasCopies = good >= (form === undefined ? wanted : this.#options.replicas) && wanted > 0;
    if (form === 'whole' || (hasCopies && form !== 'lost')) return undefined;
    if (isReadable(finding)) return 'degraded';
    if (form === 'unavailable') return form;
    return finding.copies.some((copy) => copy.state === 'unreachable') ? 'unavailable' : 'lost';
  }

  #count({ copies }: BlockFinding): void {
    for (const { address, state } of copies) {
      getOrInsert(this.#nodes, address, () => ({ good: 0, missing: 0, corrupt: 0, unreachable: 0 }))[state]++;
    }
  }
}

function isReadable({ copies, form }: BlockFinding): boolean {
  return (
    form === 'whole' || form === 'thin' || form === 'crowded' || copies.some((copy) => copy.state === 'good')
  );
}
