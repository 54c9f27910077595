import { FsError } from '../../../src/base/errno.ts';
import type { Random } from '../../../src/base/random.ts';
import { RateLimiter } from '../../../src/base/rate-limiter.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { listMoments } from '../../../src/core/namespace/history/moments.ts';
import { readSnapshot } from '../../../src/core/namespace/history/read.ts';
import { Mirror } from '../../../src/mirror/mirror.ts';
import type { Site } from '../../../src/mirror/site.ts';
import { promote, type StandbyComponents } from '../../../src/mirror/standby.ts';
import { verify } from '../../../src/mirror/verify.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import { play } from '../harness/play-scene.ts';
import type { RunResult, Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { SimSite } from './sim-site.ts';
import { Writer } from './writer.ts';

const DEFAULTS = {
  events: 12,
  /** Probability of a fault within a step: a kill, a cut of the link, or a new leader. */
  faults: 0.5,
  /** Probability that a cluster keeps no history. */
  withoutHistory: 0.15,
};
type MirrorOptions = Readonly<typeof DEFAULTS>;

interface Member {
  readonly site: SimSite;
  readonly writer: Writer;
  /** A mount that keeps its cache through all roles. */
  readonly reader: MetaClient;
}

interface Process {
  readonly c: StandbyComponents;
  readonly source: Site;
  readonly target: Site;
  readonly mirror: Mirror;
}

/**
 * Two clusters, a mount on each, and an operator who mirrors, promotes, switches and comes back. A
 * standby must show a moment that its source had. No change may be lost: it is in the tree, or in
 * the snapshot of unsent changes.
 */
class MirrorRun {
  readonly timers = new VirtualTimers();
  readonly counts = { rounds: 0, faults: 0, looks: 0, looksInDelta: 0, promotions: 0, undos: 0, switches: 0 };
  readonly #world: World;
  readonly #options: MirrorOptions;
  readonly #random: Random;
  #source: Member;
  #target: Member;
  /** The trees that the mirror has taken snapshots of, by cluster and moment. */
  readonly #taken = new Map<string, string>();
  /** What the standby showed when it became one, and its log index then. */
  #first = { tree: '', index: 0 };

  constructor(world: World, options: MirrorOptions) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('events');
    const member = (name: string): Member => {
      const site = new SimSite(name, this.timers, world.random(name));
      return {
        site,
        writer: new Writer(site, world.random(`writer ${name}`)),
        reader: site.cluster.client('reader'),
      };
    };
    [this.#source, this.#target] = [member('one'), member('two')];
  }

  async run(): Promise<void> {
    for (const { reader } of [this.#source, this.#target]) {
      if (this.#random.next() < this.#options.withoutHistory) continue;
      await reader.snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: false });
    }
    await this.#write(this.#source, 20);
    await this.#target.writer.tryOut();
    await this.#surely(({ mirror }) => mirror.pair());
    await this.#noteFirst();
    await this.#catchUp();
    for (let i = 0; i < this.#options.events; i++) {
      const kind = this.#random.below(10);
      if (kind === 0) await this.#disaster();
      else if (kind === 1) await this.#switch();
      else if (kind === 2) await this.#catchUp();
      else await this.#round();
    }
    await this.#catchUp();
    await this.#checkHistory();
    for (const { site } of [this.#source, this.#target]) {
      const [finding] = (await namespaceFindings(site.store)).findings;
      if (finding !== undefined) throw new Violation('rows', `${finding.check}: ${finding.detail}`);
    }
  }

  async #write({ writer }: Member, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      await writer.change();
      await this.timers.sleep(this.#random.below(this.#random.below(6) === 0 ? 1_200 : 30));
    }
  }

  async #round(): Promise<void> {
    await this.#write(this.#source, 1 + this.#random.below(10));
    const round = this.#try(({ mirror }) => mirror.round(), this.#options.faults);
    await Promise.all([this.#write(this.#source, this.#random.below(4)), this.#lookDuring(round)]);
    this.counts.rounds++;
    if ((await this.#target.writer.change()) === undefined) {
      throw new Violation('write', 'the standby took it');
    }
  }

  async #catchUp(): Promise<void> {
    await this.#surely(({ mirror }) => mirror.round());
    await this.#source.writer.meta.durable();
    expectTree('standby', await this.#target.site.treeOfRows(), await this.#source.site.treeOfRows());
    await this.#look();
    const { findings } = await this.#surely(({ source, target }) => verify(source, target, undefined));
    if (findings.length > 0) throw new Violation('verify', findings[0]!.problem);
  }

  async #disaster(): Promise<void> {
    await this.#write(this.#source, 8);
    await this.#try(({ mirror }) => mirror.round(), 1);
    const [former, promoted] = [this.#source, this.#target];
    const expected = await this.#expected();
    if ((await promoted.site.row()).writer !== 0) this.counts.undos++;
    await this.#surely(({ c, target }) => promote(c, target, true), this.#options.faults);
    this.counts.promotions++;
    expectTree('promotion', await promoted.site.treeOf(promoted.reader), expected);
    await Promise.all([
      this.#write(former, this.#random.below(6)),
      this.#write(promoted, this.#random.below(6)),
    ]);
    const unsent = await former.site.treeOf(former.writer.meta);
    // Mostly the way back; otherwise the promotion was a test.
    if (this.#random.below(4) > 0) [this.#source, this.#target] = [promoted, former];
    const { site, writer } = this.#target;
    const own = this.#target === former ? unsent : await site.treeOf(writer.meta);
    const name = await this.#surely(({ mirror }) => mirror.rejoin(false));
    expectTree('unsent', await site.treeOfRows((await readSnapshot(site.store, name!))!.moment), own);
    await this.#noteFirst();
    if (this.#random.below(2) === 0) await this.#catchUp();
  }

  async #switch(): Promise<void> {
    const { site, writer } = this.#source;
    const ahead = await writer.workAhead();
    let isOver = false;
    const writing = async (): Promise<void> => {
      // It goes on after EROFS, because it may have delegations elsewhere.
      while (!isOver) {
        await writer.change(this.#random.below(2) === 0 ? ahead() : undefined);
        await this.timers.sleep(1 + this.#random.below(40));
      }
    };
    const switching = this.#surely(({ mirror }) => mirror.switch(false), this.#options.faults);
    await Promise.all([writing(), switching.finally(() => (isOver = true))]);
    await writer.meta.durable();
    const { changesLost } = writer.meta.stats();
    if (changesLost > 0) throw new Violation('switch', `a mount has lost ${changesLost} changes`);
    expectTree('switch', await this.#target.site.treeOfRows(), await site.treeOf(writer.meta));
    [this.#source, this.#target] = [this.#target, this.#source];
    this.counts.switches++;
    await this.#noteFirst();
  }

  async #noteFirst(): Promise<void> {
    const { site } = this.#target;
    this.#first = { tree: await site.treeOfRows(), index: (await site.row()).shown };
  }

  async #expected(): Promise<string> {
    const { source, shown } = await this.#target.site.row();
    return shown === this.#first.index
      ? this.#first.tree
      : this.#taken.get(`${source!.identity}/${source!.moment}`)!;
  }

  async #lookDuring(work: Promise<unknown>): Promise<void> {
    let isOver = false;
    const look = async (): Promise<void> => {
      while (!isOver) await Promise.all([this.#look(), this.timers.sleep(60)]);
    };
    await Promise.all([look(), work.finally(() => (isOver = true))]);
  }

  /** A walk that overlaps the end of a delta may see two moments. */
  async #look(): Promise<void> {
    const { site, reader } = this.#target;
    const [before, expected] = [await site.row(), await this.#expected()];
    const tree = await site.treeOf(reader).catch(String);
    if ((await site.row()).shown !== before.shown) return;
    this.counts[before.writer === 0 ? 'looks' : 'looksInDelta']++;
    expectTree('look', tree, expected);
  }

  async #checkHistory(): Promise<void> {
    const { site } = this.#target;
    const wholes = new Set([this.#first.tree, ...this.#taken.values()]);
    for (const { index } of await listMoments(site.store, { from: this.#first.index, limit: 1_000 })) {
      const tree = await site.treeOfRows(index);
      if (tree.includes(' is a gap') || wholes.has(tree)) continue;
      throw new Violation('history', `the source never had the moment ${index} of the standby`);
    }
  }

  /** Only the first try has a fault. */
  async #surely<T>(work: (process: Process) => Promise<T>, faults = 0): Promise<T> {
    for (let tries = 0; ; tries++) {
      const outcome = await this.#try(work, tries === 0 ? faults : 0);
      if ('value' in outcome) return outcome.value;
      if (tries === 3) throw new Violation('progress', String(outcome.error));
      await this.timers.sleep(2_000);
    }
  }

  /** Runs `work` as a new process. */
  async #try<T>(
    work: (process: Process) => Promise<T>,
    faults: number,
  ): Promise<{ value: T } | { error: unknown }> {
    const [source, target] = [this.#source.site.connect(), this.#target.site.connect()];
    this.#watchSnapshots(this.#source.site, source.meta);
    const c = { bandwidth: new RateLimiter(this.timers), random: this.#random, signal: undefined };
    const clients = [source.meta, target.meta];
    const hasFault = this.#random.next() < faults;
    const timer = hasFault
      ? this.timers.after(this.#random.below(500), () => this.#fault(clients))
      : undefined;
    try {
      return {
        value: await work({
          c,
          source,
          target,
          mirror: new Mirror({ ...c, source, target, everySeconds: 10 }),
        }),
      };
    } catch (error) {
      this.#world.trace(`failed: ${error}`);
      if (!(error instanceof FsError && (hasFault || error.code === 'EBUSY'))) throw error;
      return { error };
    } finally {
      timer?.cancel();
      for (const { site } of [this.#source, this.#target]) site.cluster.network.heal();
      await Promise.all(clients.map((client) => client.close()));
    }
  }

  #watchSnapshots(site: SimSite, { versions }: MetaClient): void {
    const holding = versions.holding.bind(versions);
    versions.holding = (directory, work, signal) =>
      holding(
        directory,
        async (snapshot) => {
          this.#taken.set(`${site.name}/${snapshot.moment}`, await site.treeOfRows(snapshot.moment));
          return await work(snapshot);
        },
        signal,
      );
  }

  #fault(clients: readonly MetaClient[]): void {
    const { cluster } = (this.#random.below(2) === 0 ? this.#source : this.#target).site;
    const kind = this.#random.below(4);
    this.#world.trace(`fault ${kind}`);
    this.counts.faults++;
    if (kind === 0) cluster.elect(this.#random.below(2));
    else if (kind === 1) {
      cluster.network.partition(
        ['mirror'],
        cluster.members.map(({ address }) => address),
      );
    } else for (const client of clients) client.abandon();
  }
}

function expectTree(check: string, found: string, expected: string): void {
  if (found === expected) return;
  const only = (a: string, b: string) => a.split('\n').filter((line) => !b.split('\n').includes(line));
  throw new Violation(
    check,
    `it has [${only(found, expected).join(' | ')}], and not [${only(expected, found).join(' | ')}]`,
  );
}

export async function runMirror(world: World, options: MirrorOptions = DEFAULTS): Promise<RunResult> {
  const run = new MirrorRun(world, options);
  await play(world, run.timers, run, 3_600_000);
  const counts = { ...run.counts, simulatedMs: run.timers.nowMs() };
  return { seed: world.seed, violation: world.violation, counts, digest: world.digest() };
}

export const MIRROR: Simulator = {
  description: 'a standby cluster: deltas, promotions, switches and the way back',
  defaults: DEFAULTS,
  profiles: { mirror: {} },
  faults: ['faults', 'withoutHistory'],
  sizes: [['events', [0, 2, 6]]],
  totals: [
    ['rounds', 'rounds'],
    ['faults', 'faults'],
    ['looks within a delta', 'looksInDelta'],
    ['promotions', 'promotions'],
    ['deltas undone', 'undos'],
    ['switches', 'switches'],
  ],
  run: (seed, options, more) => runMirror(new World(seed, more), options as MirrorOptions),
};
