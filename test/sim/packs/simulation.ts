import { toHex } from '../../../src/base/bytes.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { PACKED_FILE_BYTES_MAX } from '../../../src/base/limits.ts';
import type { Random } from '../../../src/base/random.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import { isPacked, storedLength } from '../../../src/core/namespace/extents.ts';
import { readHistory } from '../../../src/core/namespace/history/read.ts';
import { getChunks } from '../../../src/core/namespace/read.ts';
import type { BlockService } from '../../../src/ports/block-service.ts';
import { SWEEP_CHECK_MS } from '../../../src/server/meta/limits.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { drawPolicy } from '../harness/leader-policies.ts';
import { play } from '../harness/play-scene.ts';
import type { RunResult, Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { Historian } from './history.ts';
import { SimRing } from './ring.ts';
import { Operator } from './snapshots.ts';
import { type ModelFile, User } from './user.ts';

const DEFAULTS = {
  /** Share of the runs whose leaders follow a random policy, and not the default one. */
  foolishLeaders: 0.6,
  mounts: 2,
  events: 40,
  /** Shares of the puts that fail, and of those that take seconds. */
  putFailures: 0.02,
  putDelays: 0.15,
  /** Probability of a new leader after each event. */
  elections: 0.03,
  /** Probability of a step of the operator with snapshots after each event. */
  snapshots: 0,
  /** Share of the runs with history. */
  history: 0,
  /** 1: the clients have a content key. */
  encrypted: 0,
};
type PacksOptions = Readonly<typeof DEFAULTS>;

const CIPHER = new ContentCipher(new Uint8Array(32));
const GRACE_MS = 1_000;
/** After the last fault, sparse packs must be gone within this time. */
const SETTLE_MS = 60_000;

/**
 * Mounts write, change and delete small files, while the leader rewrites packs and deletes blocks.
 * Some files have blocks of their own, and are closed before these are stored.
 * Each read must give the bytes of a model. In the end the rows must agree with each other, and
 * half of each pack must be used.
 */
class PacksRun {
  readonly cluster: MetaCluster;
  readonly #world: World;
  readonly #options: PacksOptions;
  readonly #random: Random;
  readonly #ring: SimRing;
  readonly #users: User[] = [];
  readonly #clients: MetaClient[] = [];
  #files: ModelFile[] = [];
  operator: Operator | undefined;
  historian: Historian | undefined;
  readonly counts = { files: 0, reads: 0, elections: 0 };

  constructor(world: World, options: PacksOptions) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('events');
    const ring = new SimRing(world.random('ring'), () => this.cluster.timers);
    const garbage = { graceMs: GRACE_MS, deleteCopies: ring.deleteCopies };
    this.#ring = ring;
    this.cluster = new MetaCluster({
      server: { policy: drawPolicy(world, options.foolishLeaders) },
      seed: world.seed,
      ring: (replica) => ({ blocks: ring.client(() => replica.appliedIndex()), garbage }),
    });
  }

  async run(): Promise<void> {
    const { mounts, events, putFailures, putDelays, elections, snapshots, history } = this.#options;
    // The leader deletes copies only on nodes that report to it.
    this.cluster.addBlockNode();
    for (let i = 0; i < mounts; i++) this.#mount(`m${i}`);
    const blocksOf = (meta: MetaClient): BlockService => this.#blocksOf(meta);
    if (snapshots > 0) this.operator = new Operator(this.cluster, blocksOf, this.#world.random('operator'));
    const random = this.#world.random('historian');
    if (random.next() < history) this.historian = new Historian(this.cluster, blocksOf, random);
    await this.historian?.begin();
    this.#ring.faults = { failures: putFailures, delays: putDelays };
    for (let i = 0; i < events; i++) {
      await this.#event(this.#pick(this.#users));
      if (this.operator && this.#random.next() < snapshots) {
        this.#files.push(...(await this.operator.act(this.#files)));
      }
      if (random.below(2) === 0) await this.historian?.act(this.#files, this.#clients);
      if (this.#random.next() >= elections) continue;
      this.counts.elections++;
      this.cluster.elect(this.#random.below(this.cluster.members.length));
    }
    this.#ring.faults = { failures: 0, delays: 0 };
    await this.#finish();
  }

  #blocksOf(meta: MetaClient): BlockService {
    const [ring, seenIndex] = [this.#ring, (): number => meta.seenIndex()];
    return this.#options.encrypted > 0 ? ring.encryptingClient(seenIndex, CIPHER) : ring.client(seenIndex);
  }

  #mount(name: string): void {
    const { timers, logger } = this.cluster;
    const meta = this.cluster.client(name, { worksAhead: true });
    const vfs = new Vfs({ meta, blocks: this.#blocksOf(meta), timers, logger });
    this.#clients.push(meta);
    this.#users.push(new User(vfs, this.#world.random(name)));
  }

  async #event(user: User): Promise<void> {
    const kinds = ['make', 'change', 'remove', 'remove', 'read', 'pause', 'pause'] as const;
    const kind = this.#files.length === 0 ? 'make' : this.#pick(kinds);
    this.#world.trace(`at ${this.cluster.timers.nowMs()} ms: m${this.#users.indexOf(user)} ${kind}`);
    if (kind === 'pause') return await this.cluster.timers.sleep(this.#random.below(4_000));
    if (kind === 'make') await user.enter(`d${this.counts.files}`);
    // A program finds files by their paths, which all begin at the root.
    else await this.#clients[this.#users.indexOf(user)]?.getattr(ROOT_INO);
    const large = this.#random.below(6) === 0;
    for (let left = this.#random.below(kind === 'make' ? 24 : 12); left >= 0; left--) {
      if (kind === 'make') {
        this.#files.push(await user.make(large));
        // Its blocks may still be on their way.
        if (this.#files.at(-1)!.node.content.length > PACKED_FILE_BYTES_MAX || this.#random.below(16) === 0) {
          await this.#use(this.#pick([user, user, ...this.#users]), 'read', this.#files.at(-1)!);
        }
        this.counts.files++;
      } else if (this.#files.length > 0) {
        await this.#use(user, kind, this.#pick(this.#files));
      }
    }
  }

  async #use(user: User, kind: 'change' | 'remove' | 'read', file: ModelFile): Promise<void> {
    if (kind === 'change') return await user.change(file, this.#pick(this.#files));
    if (kind === 'read') {
      this.counts.reads++;
      return await user.check(file);
    }
    for (const each of this.#users) await each.letGo(file);
    await user.remove(file);
    this.#files = this.#files.filter((each) => each !== file);
  }

  async #finish(): Promise<void> {
    const { timers, machine } = this.cluster;
    for (const meta of this.#clients) await meta.durable();
    if (this.operator !== undefined) await timers.sleep(SWEEP_CHECK_MS + 3 * GRACE_MS);
    await this.historian?.finish();
    await this.operator?.finish();
    const endMs = timers.nowMs() + SETTLE_MS;
    while ((await readHistory(machine.store)).pastRows > 0) {
      if (timers.nowMs() > endMs) throw new Violation('space', 'rows outlive the last snapshot');
      await timers.sleep(GRACE_MS);
    }
    while (await this.#hasSparsePack()) {
      if (timers.nowMs() > endMs) throw new Violation('space', 'a sparse pack is never rewritten');
      await timers.sleep(GRACE_MS);
    }
    await timers.sleep(3 * GRACE_MS);
    for (const file of this.#files) for (const user of this.#users) await this.#use(user, 'read', file);
    if (this.#clients.some((meta) => meta.stats().changesLost > 0)) {
      throw new Violation('lost', 'a change was lost');
    }
    const [finding] = (await namespaceFindings(machine.store)).findings;
    if (finding !== undefined) throw new Violation('rows', `${finding.check}: ${finding.detail}`);
  }

  /** By the extents of the files, and not by what the state machine counts. */
  async #hasSparsePack(): Promise<boolean> {
    const unused = new Map<string, number>();
    for (const { ino } of this.#files) {
      const { chunks } = await getChunks(this.cluster.machine.store, ino, 0, 1);
      for (const extent of chunks[0]?.extents.filter(isPacked) ?? []) {
        const [{ blockId, blockLength }, length] = [extent, storedLength(extent)];
        unused.set(toHex(blockId), (unused.get(toHex(blockId)) ?? blockLength / 2) - length);
      }
    }
    return [...unused.values()].some((belowHalf) => belowHalf > 0);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.below(items.length)]!;
  }
}

async function runPacks(world: World, options: PacksOptions): Promise<RunResult> {
  const run = new PacksRun(world, options);
  const { timers, members } = run.cluster;
  await play(world, timers, run);
  const commands = members.flatMap(({ replica }) => replica.proposed.map(({ body }) => body?.$case));
  const count = (kind: string): number => commands.filter((each) => each === kind).length;
  const counts = {
    ...run.counts,
    ...run.operator?.counts,
    ...run.historian?.counts,
    repacks: count('repack'),
    deletions: count('dropBlocks'),
    simulatedMs: timers.nowMs(),
  };
  return { seed: world.seed, violation: world.violation, counts, digest: world.digest() };
}

export const PACKS: Simulator = {
  description: 'small files in packs, which the leader rewrites, and their past',
  defaults: DEFAULTS,
  profiles: {
    packs: {},
    snapshots: { snapshots: 0.5, history: 0.5, events: 24 },
    encrypted: { encrypted: 1, snapshots: 0.3, history: 0.5, events: 24 },
  },
  faults: ['putFailures', 'putDelays', 'elections'],
  sizes: [
    ['mounts', [1]],
    ['events', [2, 4, 8, 16]],
  ],
  totals: [
    ['files', 'files'],
    ['reads', 'reads'],
    ['elections', 'elections'],
    ['packs written by the leader', 'repacks'],
    ['rounds of deletion', 'deletions'],
    ['snapshots', 'snapshots'],
    ['reads of snapshots', 'pastReads'],
    ['restores', 'restores'],
    ['times read', 'timesRead'],
  ],
  run: (seed, options, more) => runPacks(new World(seed, more), options as PacksOptions),
};
