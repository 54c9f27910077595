import { fromHex } from '../../../../src/base/bytes.ts';
import type { BlockId } from '../../../../src/base/ids.ts';
import { HEALTH_POLICY } from '../../../../src/core/health/policy.ts';
import { DISK_SILENT_MS, PROBE_INTERVAL_MS } from '../../../../src/server/disks/limits.ts';
import { type TestBlock, testBlock } from '../../../support/blocks/test-blocks.ts';
import type { Passage } from '../../harness/passage.ts';
import { Violation, type World } from '../../harness/world.ts';
import type { CopyChecks } from '../copies.ts';
import type { SimMetadata } from '../metadata.ts';
import type { SimNode } from '../node.ts';
import type { BlocksCounts } from '../options.ts';
import type { SimUser } from '../user.ts';
import { BREAKING_FAULTS } from './disk-fault.ts';

const STEP_MS = 100;
/** After so much running time with a silent disk, a node must have stopped collecting puts. */
const REFUSES_MS = PROBE_INTERVAL_MS + DISK_SILENT_MS + 1_500;
const LEAVES_MS_MAX = 15_000;
const PUT_MS_MAX = 5_000;
const REPAIRED_MS_MAX = 120_000;
const RETURNS_MS_MAX = HEALTH_POLICY.holdMsMax + 60_000;
const PUTS = 4;

export interface DiskChecksComponents {
  readonly world: World;
  readonly counts: BlocksCounts;
  readonly passage: Passage;
  readonly metadata: SimMetadata;
  readonly copies: CopyChecks;
  readonly replicas: number;
  readonly nodes: () => readonly SimNode[];
  readonly hasGood: (node: SimNode, id: BlockId) => boolean;
}

/** Checks what block nodes do about slow, hung, read-only and dead disks. */
export class DiskChecks {
  readonly #c: DiskChecksComponents;
  /**
   * For each node whose disk takes no write: its running time since then, and the bytes that wait.
   */
  readonly #silent = new Map<SimNode, { ms: number; heldBytes: number; readonly startedMs: number }>();
  readonly #out = new Set<SimNode>();

  constructor(components: DiskChecksComponents) {
    this.#c = components;
  }

  /** To be called every `stepMs`. */
  watch(stepMs: number): void {
    for (const node of this.#c.nodes()) {
      if (node.isOut && !node.disk.fault.wasBroken) {
        this.#fail('false-alarm', `${node.name} has left the ring`);
      }
      if (node.isOut && !this.#out.has(node)) this.#c.counts.leftRing++;
      if (node.isOut) this.#out.add(node);
      else this.#out.delete(node);
      this.#watchQueue(node, stepMs);
    }
  }

  /**
   * The bytes of puts that wait for a silent disk must stop growing, however long it stays silent.
   */
  #watchQueue(node: SimNode, stepMs: number): void {
    const { disk, process, startedMs } = node;
    const silent = this.#silent.get(node);
    if (process === undefined || !disk.fault.blocks('write')) this.#silent.delete(node);
    else if (silent?.startedMs !== startedMs) this.#silent.set(node, { ms: 0, heldBytes: 0, startedMs });
    else if (silent.ms < REFUSES_MS) {
      silent.ms += process.paused ? 0 : stepMs;
      silent.heldBytes = disk.heldBytes;
    } else if (disk.heldBytes > silent.heldBytes) {
      this.#fail('queued', `${disk.heldBytes} bytes wait for the disk of ${node.name}, and they still grow`);
    }
  }

  /** All disks work. */
  async untilAllReturn(): Promise<void> {
    const away = (): SimNode | undefined =>
      this.#c.nodes().find((node) => node.isMember && node.up && (node.isOut || node.refusal !== undefined));
    await this.#within('returns', RETURNS_MS_MAX, () => away() && `${away()?.name} does not come back`);
  }

  /**
   * In a calm and whole ring, one disk breaks until the others have replaced it. Then it works
   * again.
   */
  async breakOne(user: SimUser): Promise<void> {
    const { world, copies, nodes, passage } = this.#c;
    const random = world.random('last disk');
    const { taking } = copies;
    const node = taking[random.below(taking.length)];
    if (node === undefined || taking.length < 3) return;
    const kind = BREAKING_FAULTS[world.seed % BREAKING_FAULTS.length]!;
    const last = kind === 'read-only' ? this.#makeLastCopy(node) : undefined;
    world.trace(`the disk of ${node.name} is ${kind} until it is replaced`);
    node.disk.fault.begin(kind);
    if (kind === 'dead') await this.#checkNoBlame(node);
    // The model first waits for the repair of nodes that are lost.
    const leavesMs = nodes().some(({ retired }) => retired) ? REPAIRED_MS_MAX : LEAVES_MS_MAX;
    const untilOut = (): Promise<void> =>
      this.#within('stays', leavesMs, () => (node.isOut ? undefined : `${node.name} stays in the ring`));
    // With two copies, a put needs both owners.
    if (this.#c.replicas <= 2) await untilOut();
    for (let i = 0; i < PUTS; i++) {
      let isStored = false;
      void user.put(testBlock(random.below(2 ** 30), 100)).then((stored) => (isStored = stored));
      await this.#within('writes', PUT_MS_MAX, () => (isStored ? undefined : 'a put waits or fails'));
    }
    await untilOut();
    if (last !== undefined) await this.#checkLastCopy(node, last);
    await this.#within('replaced', REPAIRED_MS_MAX, () => copies.lacking(undefined, node));
    node.disk.fault.end();
    await passage.pass(STEP_MS);
    await this.untilAllReturn();
    await this.#checkStores(node, testBlock(random.below(2 ** 30), 100));
    await this.#within('returns', REPAIRED_MS_MAX, () => copies.lacking());
  }

  async #checkStores({ server, name }: SimNode, { id, data }: TestBlock): Promise<void> {
    const put = server!.serve({ $case: 'put', value: { blockId: fromHex(id), data, replicate: false } });
    const reply = await this.#c.passage.resolve(put, PUT_MS_MAX, () => 'a put does not end');
    if (reply.$case !== 'put') this.#fail('returns', `${name} is back in the ring, but stores nothing`);
  }

  /** Takes all other copies of one referenced block of `node` away. */
  #makeLastCopy(node: SimNode): BlockId | undefined {
    const { world, metadata, nodes, hasGood } = this.#c;
    const id = [...metadata.referenced()].find((each) => hasGood(node, each));
    if (id === undefined) return undefined;
    for (const { disk } of nodes().filter((other) => other !== node)) {
      void disk.content.delete(id);
      disk.gone(id, world.nowMs);
    }
    return id;
  }

  async #checkLastCopy(node: SimNode, id: BlockId): Promise<void> {
    const { passage, nodes, hasGood } = this.#c;
    const get = node.server!.serve({ $case: 'get', value: { blockId: fromHex(id) } });
    const reply = await passage.resolve(get, PUT_MS_MAX, () => 'a get does not end');
    if (reply.$case !== 'get') this.#fail('last-copy', `${node.name} does not serve its last copy`);
    const isHandedOver = (): boolean => nodes().some((other) => other !== node && hasGood(other, id));
    await this.#within('last-copy', REPAIRED_MS_MAX, () =>
      isHandedOver() ? undefined : `only ${node.name} has a block`,
    );
  }

  /** Reads all copies before the watch has noticed that the disk is dead. */
  async #checkNoBlame({ server, disk, name }: SimNode): Promise<void> {
    const { passage } = this.#c;
    const { corruptFound } = await server!.info();
    const blockIds = [...disk.content.blocks.keys()].map(fromHex);
    const verified = server!.serve({ $case: 'verify', value: { blockIds, heal: false } });
    await passage.resolve(verified, REPAIRED_MS_MAX, () => 'a check does not end');
    if ((await server!.info()).corruptFound > corruptFound) {
      this.#fail('false-damage', `${name} blames its copies`);
    }
  }

  async #within(check: string, limitMs: number, problem: () => string | undefined): Promise<void> {
    const { world, passage } = this.#c;
    const endMs = world.nowMs + limitMs;
    while (problem() !== undefined && world.nowMs < endMs) await passage.pass(STEP_MS);
    const left = problem();
    if (left !== undefined) this.#fail(check, `after ${limitMs} ms, ${left}`);
  }

  #fail(check: string, what: string): void {
    this.#c.world.fail(new Violation(check, what));
  }
}
