import { seededRandom } from '../../src/base/random.ts';
import { CLUSTER_DEFAULT, type ClusterSpec } from './cluster.ts';
import { messageOf, until } from './commands.ts';
import type { Rig } from './rig.ts';
import { type Scenario, type Span, Stage, Timeline, type TimelineEntry } from './scenario.ts';
import { type Second, type Verdict, Workload } from './workload.ts';

/** Number of operations before the first fault, so that there is data to lose. */
const WARM_UP_OPERATIONS = 200;
const WARM_UP_MS = 120_000;
/** Seconds of work after the last repair. */
const AFTER_SECONDS = 3;
const FSCK_MS = 120_000;

export interface Report {
  readonly scenario: string;
  readonly form: Rig['form'];
  /** The reason why the scenario was not completed. */
  readonly undone: string | null;
  readonly timeline: readonly TimelineEntry[];
  readonly spans: readonly Span[];
  readonly verdict: Verdict;
  /**
   * The longest time from a repair until every server was healthy and every block had all its
   * copies.
   */
  readonly wholeAfterMs: number;
  /** What the workload observed, by second. */
  readonly seconds: readonly Second[];
}

export interface RunOptions {
  readonly open: (spec: ClusterSpec, logs: string | undefined) => Promise<Rig>;
  readonly scale: number;
  readonly seed: number;
  /** The directory for the logs of all machines. Undefined: logs are not kept. */
  readonly logs: string | undefined;
  /** Called for each step of the scenario. */
  readonly onEntry: (entry: TimelineEntry) => void;
}

/** Verifies every copy of every block with fsck, independently of the servers' own reports. */
async function withFsck(rig: Rig, verdict: Verdict): Promise<Verdict> {
  let found = '';
  try {
    await until('fsck finds nothing wrong', FSCK_MS, async () => {
      found = await rig.operate(rig.metas, 'fsck').then(() => '', messageOf);
      return found === '';
    });
    return verdict;
  } catch {
    return { ...verdict, wrong: [...verdict.wrong, `fsck: ${found}`] };
  }
}

/**
 * Runs the scenario. Resolves with the reason if it could not be completed; the observations until
 * then still count.
 */
async function performed(scenario: Scenario, stage: Stage): Promise<string | null> {
  try {
    if (scenario.marksSpans === true) await scenario.run(stage);
    else await stage.during(scenario.name, () => scenario.run(stage));
    return null;
  } catch (error) {
    stage.note(`could not be completed: ${messageOf(error)}`);
    // Without its servers, each check of the workload would wait for a timeout.
    for (const server of stage.rig.servers) await stage.rig.start(server).catch(() => undefined);
    return messageOf(error);
  }
}

/**
 * Runs one scenario on a new rig. Rejects if the cluster could not be started. All other problems
 * are in the report.
 */
export async function runScenario(scenario: Scenario, options: RunOptions): Promise<Report> {
  const { open, scale, seed, logs, onEntry } = options;
  const rig = await open({ ...CLUSTER_DEFAULT, ...scenario.cluster }, logs);
  let workload: Workload | undefined;
  try {
    const begun = await Workload.start(rig, scenario.isCalm === true);
    workload = begun;
    const stage = new Stage(rig, begun, new Timeline(onEntry), { scale, random: seededRandom(seed) });
    await until('the workload is running', WARM_UP_MS, async () => begun.operations >= WARM_UP_OPERATIONS);
    const undone = await performed(scenario, stage);
    await stage.hold(AFTER_SECONDS);
    const finished = await begun.finish();
    const verdict = undone === null ? await withFsck(rig, finished) : finished;
    const { timeline, spans } = stage;
    const wholeAfterMs = Math.max(0, ...spans.map((span) => span.wholeMs - span.mendedMs));
    const { seconds } = begun;
    return {
      scenario: scenario.name,
      form: rig.form,
      undone,
      timeline: timeline.entries,
      spans,
      verdict,
      wholeAfterMs,
      seconds,
    };
  } finally {
    workload?.abandon();
    if (logs !== undefined) await rig.saveLogs(logs);
    await rig.close();
  }
}
