import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../src/base/random.ts';
import type { ClusterSpec } from './cluster.ts';
import { until } from './commands.ts';
import type { Rig } from './rig.ts';
import type { ClusterStatus } from './status-watcher.ts';
import type { Workload } from './workload.ts';

const WAIT_MS = 120_000;
const WHOLE_MS = 300_000;
/** More changes than can be in progress. Some of them therefore began later. */
const CHANGES_OF_WORK = 20;

/** A step of a scenario, with its time in milliseconds since the workload began. */
export interface TimelineEntry {
  readonly atMs: number;
  readonly what: string;
}

/** All steps in order. A callback receives each entry. */
export class Timeline {
  readonly entries: TimelineEntry[] = [];
  readonly #onEntry: (entry: TimelineEntry) => void;

  constructor(onEntry: (entry: TimelineEntry) => void) {
    this.#onEntry = onEntry;
  }

  add(entry: TimelineEntry): void {
    this.entries.push(entry);
    this.#onEntry(entry);
  }
}

/**
 * A period with a fault or its aftermath. `fromMs`: the fault began. `mendedMs`: it ended.
 * `wholeMs`: the cluster was healthy again.
 */
export interface Span {
  readonly what: string;
  readonly fromMs: number;
  readonly mendedMs: number;
  readonly wholeMs: number;
}

export interface StageOptions {
  /** Factor for all waits. */
  readonly scale: number;
  /** Selects a machine if several are suitable. */
  readonly random: Random;
}

/** The tools of a scenario. The workload runs meanwhile. */
export class Stage {
  readonly rig: Rig;
  readonly workload: Workload;
  readonly timeline: Timeline;
  readonly spans: Span[] = [];
  readonly #options: StageOptions;

  constructor(rig: Rig, workload: Workload, timeline: Timeline, options: StageOptions) {
    this.rig = rig;
    this.workload = workload;
    this.timeline = timeline;
    this.#options = options;
  }

  get elapsedMs(): number {
    return this.workload.elapsedMs;
  }

  get random(): Random {
    return this.#options.random;
  }

  note(what: string): void {
    this.timeline.add({ atMs: this.elapsedMs, what });
  }

  /** Waits while the fault lasts. */
  async hold(seconds: number): Promise<void> {
    await sleep(seconds * 1000 * this.#options.scale);
  }

  /** Picks one of several suitable machines. */
  some(names: readonly string[]): string {
    const name = names[this.#options.random.below(names.length)];
    if (name === undefined) throw new Error('this cluster has no such machine');
    return name;
  }

  async leader(): Promise<string> {
    let leader: string | null = null;
    await until('there is a leader', WAIT_MS, async () => {
      ({ leader } = await this.rig.status());
      return leader !== null;
    });
    return leader!;
  }

  async followers(): Promise<string[]> {
    const leader = await this.leader();
    return this.rig.metas.filter((server) => server !== leader);
  }

  /** Waits until a server other than `than` leads. */
  async otherLeader(than: string): Promise<string> {
    let leader: string | null = null;
    await until(`a server other than ${than} leads`, WAIT_MS, async () => {
      ({ leader } = await this.rig.status());
      return leader !== null && leader !== than;
    });
    return leader!;
  }

  /** Hands the lead to `server`, as soon as that may lead. */
  async lead(server: string): Promise<void> {
    await until(`${server} takes the lead`, WAIT_MS, async () => {
      await this.rig.operate(this.rig.metas, 'cluster', 'transfer', server);
      return true;
    });
  }

  /** Waits until `mount` has made new changes. */
  async worksOn(mount: string): Promise<void> {
    const before = this.workload.changesOn(mount);
    // The limit is for each change. With starved servers, all of them together take minutes.
    for (let done = 1; done <= CHANGES_OF_WORK; done++) {
      await until(
        `${mount} makes changes`,
        WAIT_MS,
        async () => this.workload.changesOn(mount) >= before + done,
      );
    }
  }

  /**
   * Runs a fault in which `mounts` lose their locks, and their programs live on. Their calls by
   * path still work. So the counter is unprotected until the programs under way have ended.
   */
  async losingLocks(mounts: readonly string[], fault: () => Promise<void>): Promise<void> {
    this.workload.mayLoseLocks = true;
    // The rename of an increment is durable only when the next increment has synced.
    await this.#countsOn(mounts);
    await fault();
    await this.#countsOn(mounts);
    this.workload.mayLoseLocks = false;
  }

  /** Waits until each mount has begun and ended an increment. */
  async #countsOn(mounts: readonly string[]): Promise<void> {
    for (const mount of mounts) {
      const before = this.workload.incrementsOn(mount);
      await until(`${mount} counts`, WAIT_MS, async () => this.workload.incrementsOn(mount) > before + 1);
    }
  }

  /** Waits until every server is healthy and up to date, and every block has all its copies. */
  async whole(): Promise<void> {
    let missing = '';
    try {
      await until('the cluster is whole', WHOLE_MS, async () => {
        missing = missingIn(await this.rig.status(), this.rig.servers);
        return missing === '';
      });
    } catch (error) {
      throw new Error(`${(error as Error).message}: ${missing}`, { cause: error });
    }
  }

  /** Runs a fault and its repair, then waits until the cluster is healthy. */
  async during(what: string, run: () => Promise<void>): Promise<void> {
    const fromMs = this.elapsedMs;
    await run();
    const mendedMs = this.elapsedMs;
    await this.whole();
    this.note('the cluster is healthy');
    this.spans.push({ what, fromMs, mendedMs, wholeMs: this.elapsedMs });
  }

  /** Mounts again after a kill, and restarts the workers that died with the mount. */
  async remount(mount: string): Promise<void> {
    await this.rig.start(mount);
    this.workload.revive(mount);
  }
}

/** Maximum lag of a replica while the workload runs. */
const LAG_ENTRIES_MAX = 1_000;

/** The reason why the cluster is not healthy; empty if it is. */
function missingIn({ servers }: ClusterStatus, expected: readonly string[]): string {
  const reports = servers.filter(({ id }) => expected.includes(id));
  for (const id of expected) if (!reports.some((report) => report.id === id)) return `${id} is missing`;
  for (const { id, health, detail, ring } of reports) {
    if (health !== 'ok') return `${id} is ${health} ${detail}`;
    if (ring === null) return `${id} is not in the ring`;
    if (ring.underReplicated > 0) return `${id} misses ${ring.underReplicated} copies`;
  }
  const applied = reports.flatMap(({ raft }) => (raft === null ? [] : [raft.appliedIndex]));
  const lag = Math.max(...applied) - Math.min(...applied);
  return lag <= LAG_ENTRIES_MAX ? '' : `a replica is ${lag} entries behind`;
}

export interface Scenario {
  readonly name: string;
  /** The summary for `--list`. */
  readonly summary: string;
  /** Differences from CLUSTER_DEFAULT. */
  readonly cluster?: Partial<ClusterSpec>;
  /**
   * How chaos uses the scenario: `servers` one at a time, `mount` together with one of those.
   * Absent: chaos skips it.
   */
  readonly chaos?: 'servers' | 'mount';
  /** The scenario marks its own spans with Stage.during. */
  readonly marksSpans?: boolean;
  /** Only a few small files are written and read, so that a long run fits on a small disk. */
  readonly isCalm?: boolean;
  /** Causes faults and repairs them. The workload runs before, during and after it. */
  run(stage: Stage): Promise<void>;
}
