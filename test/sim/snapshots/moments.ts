import { isDeepStrictEqual } from 'node:util';
import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { instantOfMs, msOfInstant } from '../../../src/base/instant.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import { horizonOf } from '../../../src/core/namespace/history/horizons.ts';
import { listMoments, momentAt, momentName } from '../../../src/core/namespace/history/moments.ts';
import { Scopes } from '../../../src/core/namespace/history/scopes.ts';
import type { ThinningOptions } from '../../../src/core/namespace/history/thinning.ts';
import { TABLE } from '../../../src/core/namespace/keys.ts';
import * as read from '../../../src/core/namespace/read.ts';
import type { RowSource } from '../../../src/core/namespace/types.ts';
import type { ReadAt } from '../../../src/gen/ringfs/v1/meta.ts';
import type { Attr, Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import { readAt } from '../../../src/server/meta/handlers/read-at.ts';
import { Catalog } from '../../../src/server/meta/leader/snapshots/catalog.ts';
import type { SessionContext } from '../../../src/server/meta/requests/context.ts';
import { MemoryKvStore } from '../../support/namespace/memory-kv-store.ts';
import { Violation } from '../harness/world.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** Of each moment, on average. */
const INODES_READ = 5;
/** Small, so that short runs thin out versions. */
export const FEW: ThinningOptions = { whole: 2, byMinute: 2 };

interface Placed {
  readonly attr: Attr;
  /** For each name of the inode, the directories above it, from the nearest one. */
  readonly paths: number[][];
}

/** The whole tree at a moment. */
interface Frozen {
  readonly index: number;
  readonly timeMs: number;
  readonly rows: MemoryKvStore;
  readonly inodes: ReadonlyMap<number, Placed>;
  /** Files whose retention has not kept this moment at some pass of the sweeper. */
  readonly expired: Set<number>;
  isKept: boolean;
}

/** Makes and drops moments as a leader does, and knows the tree of each. */
export class Moments {
  readonly counts = { moments: 0, reads: 0, gaps: 0 };
  readonly #store: MemoryKvStore;
  readonly #random: Random;
  readonly #apply: (body: Command['body']) => number;
  readonly #ctx: SessionContext;
  readonly #all: Frozen[] = [];
  /** Milliseconds, by directory. */
  readonly #retentions = new Map<number, number>();
  /** Indexes of snapshots. They split versions too. */
  readonly #otherMoments: number[] = [];
  nowMs = 1_000 * HOUR_MS;

  constructor(
    rows: { readonly store: MemoryKvStore; readonly racing: RowSource },
    random: Random,
    apply: (body: Command['body']) => number,
  ) {
    this.#store = rows.store;
    this.#random = random;
    this.#apply = apply;
    const past = { catalog: new Catalog(rows.racing, () => undefined), scopes: new Scopes(rows.racing) };
    const replica = { state: rows.racing, readBarrier: async () => undefined };
    const permissions = { of: () => Promise.resolve(undefined) };
    this.#ctx = { replica, lead: { past, permissions, check: () => undefined } } as unknown as SessionContext;
  }

  /** `keepSeconds` undefined removes the retention. */
  retain(root: number, keepSeconds: number | undefined): void {
    if (keepSeconds === undefined) {
      this.#retentions.delete(root);
      this.#apply({ $case: 'removeRetention', value: { root } });
    } else {
      this.#retentions.set(root, keepSeconds * 1000);
      this.#apply({ $case: 'setRetention', value: { root, path: '', keepSeconds } });
    }
  }

  snapshotTaken(index: number): void {
    this.#otherMoments.push(index);
  }

  async tick(): Promise<void> {
    this.nowMs += 1 + this.#random.below(this.#random.below(8) === 0 ? 15 * MINUTE_MS : 30_000);
    const time = instantOfMs(this.nowMs);
    const value = { time, elapsedMs: this.nowMs, quietSince: undefined, quietIndex: 0 };
    const index = this.#apply({ $case: 'tick', value });
    if (index === 0) return;
    const rows = new MemoryKvStore();
    const live = this.#store.scanSync({ gte: Uint8Array.of(TABLE.inode), lt: Uint8Array.of(TABLE.block) });
    rows.writeSync(live.map(([key, bytes]) => ({ type: 'put', key, value: bytes })));
    const inodes = await placesIn(rows);
    this.#all.push({ index, timeMs: this.nowMs, rows, inodes, expired: new Set(), isKept: true });
    this.counts.moments++;
  }

  /** Drops the moments that no retention keeps. */
  async expire(): Promise<void> {
    const longestMs = Math.max(0, ...this.#retentions.values());
    const horizon = await horizonOf(this.#store, longestMs / 1000, this.nowMs);
    const old = await listMoments(this.#store, { to: Math.min(horizon, 2 ** 50), limit: 1_000 });
    this.#apply({ $case: 'dropMoments', value: { moments: old.map(({ index }) => index) } });
    for (const moment of this.#all) moment.isKept &&= this.#keeps(longestMs, moment);
  }

  /** The sweeper begins a pass. */
  judged(): void {
    for (const moment of this.#all.filter(({ isKept }) => isKept)) {
      for (const [ino, { paths }] of moment.inodes) {
        const keepMs = paths.map(
          (path) => path.flatMap((above) => this.#retentions.get(above) ?? [])[0] ?? 0,
        );
        if (!this.#keeps(Math.max(...keepMs), moment)) moment.expired.add(ino);
      }
    }
  }

  async compareOne(): Promise<void> {
    const kept = this.#all.filter(({ isKept }) => isKept);
    if (kept.length > 0) await this.#compare(kept[this.#random.below(kept.length)]!);
  }

  /** Reads one inode at the last moments. */
  async compareLast(count: number, ino: number): Promise<void> {
    for (const moment of this.#all.slice(-count)) if (moment.isKept) await this.#compare(moment, ino);
  }

  async compareAll(): Promise<void> {
    for (const moment of this.#all) if (moment.isKept) await this.#compare(moment);
  }

  /** Whether a time of the last `keepMs` names the moment. */
  #keeps(keepMs: number, moment: Frozen): boolean {
    return keepMs > 0 && this.#untilMs(moment) > this.nowMs - keepMs;
  }

  #untilMs(moment: Frozen): number {
    return this.#all[this.#all.indexOf(moment) + 1]?.timeMs ?? Number.POSITIVE_INFINITY;
  }

  async #compare(moment: Frozen, only?: number): Promise<void> {
    const lastMs = Math.min(this.#untilMs(moment) - 1, this.nowMs);
    for (const ms of [moment.timeMs, lastMs]) {
      const found = await momentAt(this.#store, instantOfMs(ms));
      if (found?.index === moment.index && msOfInstant(found.time!) === moment.timeMs) continue;
      throw new Violation('promise', `the time of @${moment.index} gives @${found?.index}`);
    }
    const inodes = [...moment.inodes];
    const isRead = (ino: number): boolean =>
      only === undefined ? this.#random.below(inodes.length) < INODES_READ : ino === only;
    for (const [ino, { attr }] of inodes.filter(([each]) => isRead(each))) {
      const what = `inode ${ino} at @${moment.index}`;
      this.counts.reads++;
      const isWhole = await this.#readsEqual(moment, attr, what).then(
        () => true,
        (error: unknown) => {
          if (!(error instanceof FsError && error.code === 'ESTALE')) throw error;
        },
      );
      if (isWhole) continue;
      this.counts.gaps++;
      if (this.#isPromised(moment, attr)) throw new Violation('promise', `${what} was forgotten`);
    }
  }

  /** Throws ESTALE for a gap. */
  async #readsEqual({ index, rows }: Frozen, attr: Attr, what: string): Promise<void> {
    const { ino } = attr;
    const ask = async (wanted: NonNullable<ReadAt['read']>): Promise<Record<string, unknown>> => ({
      ...(await readAt(this.#ctx, { name: momentName(index), moment: index, read: wanted })).read!.value,
    });
    const expect = (found: Record<string, unknown>, model: object): void => {
      for (const [field, value] of Object.entries(model)) {
        if (isDeepStrictEqual(withoutStamps(found[field]), withoutStamps(value))) continue;
        throw new Violation('view', `${what} has other ${field}`);
      }
    };
    expect(await ask({ $case: 'listXattr', value: { ino } }), await read.listxattr(rows, ino));
    if (isDirectory(attr)) {
      const value = { ino, after: EMPTY_BYTES, limit: 100, withAttrs: false };
      expect(await ask({ $case: 'readDir', value }), await read.readdir(rows, ino, EMPTY_BYTES, 100, false));
      return;
    }
    const model = await read.nextChunks(rows, ino, 0, 4);
    const blocks = model.chunks.flatMap(({ extents }) => extents.map(({ blockId }) => blockId));
    // Before the read, which proves that the version was kept until then.
    const known = await read.knownBlocks(
      this.#store,
      blocks.filter(({ length }) => length > 0),
    );
    const value = { ino, first: 0, count: 4, skipAbsent: true, nextFiles: [] };
    expect(await ask({ $case: 'getChunks', value }), model);
    if (known.includes(false)) throw new Violation('blocks', `a block of ${what} is condemned`);
  }

  #isPromised(moment: Frozen, attr: Attr): boolean {
    if (isDirectory(attr)) return true;
    if (moment.expired.has(attr.ino)) return false;
    const versions = this.#all.filter(({ index }) => index > moment.index).map((m) => m.inodes.get(attr.ino));
    const later =
      new Set(versions.flatMap((placed) => placed?.attr.version ?? []).filter((v) => v !== attr.version))
        .size + this.#otherMoments.filter((index) => index > moment.index).length;
    const isNamedBy = (stepMs: number): boolean =>
      Math.ceil(moment.timeMs / stepMs) * stepMs < this.#untilMs(moment);
    return later < FEW.whole || isNamedBy(later < FEW.whole + FEW.byMinute ? MINUTE_MS : HOUR_MS);
  }
}

/** Stamps are in no message. */
const withoutStamps = (value: unknown): unknown =>
  JSON.parse(
    JSON.stringify(value ?? null, (key, part) => (key === 'born' || key === 'kept' ? undefined : part)),
  );

async function placesIn(rows: RowSource): Promise<Map<number, Placed>> {
  const places = new Map<number, Placed>();
  async function add(attr: Attr, above: number[]): Promise<void> {
    places.set(attr.ino, { attr, paths: [...(places.get(attr.ino)?.paths ?? []), above] });
    if (!isDirectory(attr)) return;
    const { entries } = await read.readdir(rows, attr.ino, EMPTY_BYTES, 100, true);
    for (const entry of entries) await add(entry.attr!, [attr.ino, ...above]);
  }
  await add(await read.getattr(rows, ROOT_INO), []);
  return places;
}
