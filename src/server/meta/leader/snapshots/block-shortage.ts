import { Freeable } from '../../../../core/namespace/history/freeable.ts';
import { horizonOf, NEVER } from '../../../../core/namespace/history/horizons.ts';
import type { Scopes } from '../../../../core/namespace/history/scopes.ts';
import { TABLE, tableRange } from '../../../../core/namespace/keys.ts';
import { readCluster } from '../../../../core/namespace/read.ts';
import { type Condemned, listCondemned } from '../../../../core/namespace/read-reclaim.ts';
import type { Row } from '../../../../core/namespace/types.ts';
import { type Claim, claimsOf, type NodeSpace } from '../../../../core/space/history.ts';
import type { ChoreComponents } from '../../../../ports/chore.ts';
import { GARBAGE_SETTLING_MS, SWEEP_CHECK_MS, SWEEP_PAGE_ROWS, SWEEP_PAUSE_FACTOR } from '../../limits.ts';
import type { Replica } from '../../replica/replica.ts';
import type { Catalog } from './catalog.ts';
import type { Sweeper } from './sweeper.ts';
import type { Ticker } from './ticker.ts';

export interface BlockShortageComponents extends ChoreComponents {
  readonly replica: Replica;
  readonly catalog: Catalog;
  readonly scopes: Scopes;
  readonly ticker: Ticker;
  readonly sweeper: Sweeper;
  /** The living block nodes that take blocks. */
  readonly nodes: () => Promise<readonly NodeSpace[]>;
}

/** Finds how much history must go, so that writes have room on the block nodes. */
export class BlockShortage {
  readonly #c: BlockShortageComponents;
  /** The recent maximum of the garbage. Its nodes report the free space a little later. */
  #garbage = { bytes: 0, freedBytes: 0, untilMs: 0 };
  #nextSearchMs = 0;

  constructor(components: BlockShortageComponents) {
    this.#c = components;
  }

  /** The moments before this log index must go. 0: none. */
  async cut(): Promise<number> {
    const { timers } = this.#c;
    const startMs = timers.nowMs();
    if (startMs < this.#nextSearchMs) return 0;
    const cut = (await this.#claims()).length === 0 ? 0 : await this.#search();
    // A search reads the whole past, and a cluster may stay full for days.
    const endMs = timers.nowMs();
    if (cut === 0) {
      this.#nextSearchMs = endMs + Math.min(SWEEP_PAUSE_FACTOR * (endMs - startMs), SWEEP_CHECK_MS);
    }
    return cut;
  }

  async #search(): Promise<number> {
    const { replica, sweeper, ticker } = this.#c;
    // Blocks that no retention keeps are held until the next sweep.
    await sweeper.sweepNow();
    const freeable = await this.#freeable();
    let died = 0;
    for (const { bytes, worthwhileBytes, keepMs } of await this.#claims()) {
      const horizon =
        keepMs === 0 ? NEVER : await horizonOf(replica.state, keepMs / 1000, ticker.elapsedMs());
      if (freeable.cutFor(worthwhileBytes, horizon).bytes < worthwhileBytes) continue;
      died = Math.max(died, freeable.cutFor(bytes, horizon).died);
    }
    return died;
  }

  /** In bytes of blocks before copies. Garbage counts as free: it goes before any history would. */
  async #claims(): Promise<Claim[]> {
    const { replica, catalog, timers } = this.#c;
    const nodes = await this.#c.nodes();
    const ofNodes = nodes.flatMap((node) => claimsOf(node, timers.nowMs()));
    if (ofNodes.length === 0) return [];
    const share = Math.min(1, ((await readCluster(replica.state))?.replicas ?? 1) / nodes.length);
    const { heldBytes } = (await catalog.read()).totals;
    const claims = ofNodes
      .map(({ bytes, worthwhileBytes, keepMs }) => ({
        bytes: bytes / share,
        worthwhileBytes: worthwhileBytes / share,
        keepMs,
      }))
      .filter(({ worthwhileBytes }) => worthwhileBytes <= heldBytes);
    const freedBytes = nodes.reduce((sum, { demand }) => sum + demand.freedBytes, 0) / (share * nodes.length);
    const garbageBytes = await this.#garbageBytes(
      Math.max(0, ...claims.map(({ bytes }) => bytes)),
      freedBytes,
    );
    return claims
      .map((claim) => ({ ...claim, bytes: claim.bytes - garbageBytes }))
      .filter(({ bytes }) => bytes > 0);
  }

  /** The garbage whose space the nodes have not freed yet. It stops counting at `enoughBytes`. */
  async #garbageBytes(enoughBytes: number, freedBytes: number): Promise<number> {
    const { replica, timers, signal } = this.#c;
    let bytes = 0;
    for (let after: Condemned | undefined; bytes < enoughBytes; ) {
      const page = await listCondemned(replica.state, after, SWEEP_PAGE_ROWS);
      // The row of a marked block outlives its copies.
      for (const { length, markedAt } of page) if (markedAt === 0) bytes += length;
      if (page.length < SWEEP_PAGE_ROWS) break;
      after = page.at(-1);
      await timers.sleep(0, signal);
    }
    const nowMs = timers.nowMs();
    const recent = this.#garbage;
    const restBytes = recent.bytes - Math.max(0, freedBytes - recent.freedBytes);
    if (bytes < restBytes && nowMs <= recent.untilMs) return restBytes;
    this.#garbage = { bytes, freedBytes, untilMs: nowMs + GARBAGE_SETTLING_MS };
    return bytes;
  }

  async #freeable(): Promise<Freeable> {
    const { replica, catalog, scopes, timers, signal } = this.#c;
    const freeable = new Freeable(replica.state, scopes);
    for (let range = tableRange(TABLE.hold); ; ) {
      const page: Row[] = [];
      for await (const row of replica.state.scan({ ...range, limit: SWEEP_PAGE_ROWS, reverse: true })) {
        page.push(row);
      }
      await freeable.add(page, (await catalog.read()).snapshots);
      if (page.length < SWEEP_PAGE_ROWS) return freeable;
      range = { ...range, lt: page.at(-1)![0] };
      await timers.sleep(0, signal);
    }
  }
}
