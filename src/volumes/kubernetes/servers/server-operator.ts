import { type ClusterReport, clusterReport } from '../../../admin/health/cluster-report.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { asVolumeError } from '../../volume-error.ts';
import { type KubernetesApi, tellOf } from '../api.ts';
import { type ClusterChange, nextStep, type Step } from './plan.ts';
import { deletePod, readServerSet, type ServerSet } from './server-set.ts';
import { JUST_STARTED, SETTLE_MS, type View, viewOf } from './view.ts';

/** While all is well and no pod changes, the servers are asked only this often. */
const REST_MS = 30_000;
/** A shorter wait is part of every restart. */
const QUIET_MS = 10_000;
/** Kubernetes forgets an event after an hour. */
const REPEAT_MS = 10 * 60_000;
/** The reason of a wait may flap, as with a pod that crashes. */
const WARNING_GAP_MS = 20_000;

const TOLD: Readonly<Record<Exclude<Step['kind'], 'wait'>, readonly [reason: string, text: string]>> = {
  add: ['Joining', 'fetches the metadata as a new member'],
  promote: ['Joining', 'votes now'],
  activate: ['Joining', 'takes blocks again'],
  drain: ['Leaving', 'hands over its blocks'],
  removeNode: ['Leaving', 'is no block node any more'],
  removeMember: ['Leaving', 'is no member any more'],
  stop: ['Stopping', 'stops; its claim stays'],
  restart: ['Restarting', 'restarts with the settings of the release'],
};

export interface ServerOperatorComponents {
  readonly api: KubernetesApi;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly logger: Logger;
  /** Asks `leader` for a change of the server at `address`. Throws CliError. */
  readonly change: (step: ClusterChange, leader: string, address: string) => Promise<void>;
}

export interface ServerOperatorOptions {
  /** Of the StatefulSet. */
  readonly name: string;
  /** Tests run servers outside of pods. */
  readonly addressOf?: (id: string) => string;
  readonly settleMs?: number;
}

/** Brings the chart's servers to the state of the release, one step in each round. */
export class ServerOperator {
  readonly #c: ServerOperatorComponents;
  readonly #options: ServerOperatorOptions;
  #activePods = new Set<string>();
  #restarted = { count: 0, ids: new Set<string>() };
  #rest: { readonly set: string; readonly untilMs: number } | undefined;
  #waitingSinceMs: number | undefined;
  #warned = { text: '', atMs: Number.NEGATIVE_INFINITY };

  constructor(components: ServerOperatorComponents, options: ServerOperatorOptions) {
    this.#c = components;
    this.#options = options;
  }

  /** Returns the step that it took. Throws CliError if Kubernetes refuses a request. */
  async round(): Promise<Step | undefined> {
    const { api, clock } = this.#c;
    const { name, settleMs = SETTLE_MS } = this.#options;
    const set = await readServerSet(api, name);
    const seen = JSON.stringify(set);
    const isResting = seen === this.#rest?.set && clock.nowMs() < this.#rest.untilMs;
    if (set === undefined || isResting) return undefined;
    const running = set.pods.filter(({ isRunning }) => isRunning);
    const report = await clusterReport(
      running.map(({ name: id }) => ({ id, address: this.#addressOf(set, id) })),
    );
    if (this.#restarted.count !== set.count) this.#restarted = { count: set.count, ids: new Set() };
    const view = viewOf(
      set,
      report,
      { activePods: this.#activePods, restarted: this.#restarted.ids },
      settleMs,
    );
    this.#remember(set, view);
    const planned = nextStep(view);
    const step =
      planned === undefined || planned.kind === 'wait' ? planned : await this.#take(planned, set, report);
    // A refused removal has cost the leader a walk over all blocks.
    const rests = planned === undefined || (planned.kind === 'removeNode' && step !== planned);
    this.#rest = rests ? { set: seen, untilMs: clock.nowMs() + REST_MS } : undefined;
    if (step?.kind === 'wait') await this.#warn(set, step.reason);
    else {
      // The next wait gets an event, also if it has the same reason.
      this.#waitingSinceMs = undefined;
      this.#warned.text = '';
    }
    return step;
  }

  #addressOf(set: ServerSet, id: string): string {
    return this.#options.addressOf?.(id) ?? `${id}.${set.domain}:7400`;
  }

  #remember({ pods }: ServerSet, { servers }: View): void {
    const kept = new Map(servers.filter(({ wanted }) => wanted !== 'nothing').map((each) => [each.id, each]));
    const active = pods.filter(({ name, uid }) => {
      const server = kept.get(name);
      return server !== undefined && (server.node === 'active' || this.#activePods.has(uid));
    });
    this.#activePods = new Set(active.map(({ uid }) => uid));
  }

  async #take(step: Exclude<Step, { kind: 'wait' }>, set: ServerSet, report: ClusterReport): Promise<Step> {
    const { api, logger, change } = this.#c;
    // The report may have taken seconds. An eviction or another controller may have stopped a pod.
    if (JSON.stringify(await readServerSet(api, set.name)) !== JSON.stringify(set)) {
      return { kind: 'wait', reason: 'the pods of the servers are changing' };
    }
    try {
      if (step.kind === 'restart' || step.kind === 'stop') {
        const pod = set.pods.find(({ name }) => name === step.id)!;
        await deletePod(api, pod);
        if (step.kind === 'restart' && !pod.isOutdated) this.#restarted.ids.add(step.id);
      } else {
        const leader = report.servers.find(({ id }) => id === report.leader)!;
        await change(step, leader.address, this.#addressOf(set, step.id));
      }
    } catch (error) {
      const hasPod = set.pods.some(({ name }) => name === step.id);
      const advice = hasPod ? '' : '. To start it with its claim, raise the number of servers again';
      return {
        kind: 'wait',
        reason: `a change of ${step.id} fails: ${asVolumeError(error).message}${advice}`,
      };
    }
    const [reason, text] = TOLD[step.kind];
    logger.info({ server: step.id }, `a server ${text}`);
    await tellOf(api, set.reference, { type: 'Normal', reason, message: `${step.id} ${text}` });
    return step;
  }

  async #warn({ reference }: ServerSet, text: string): Promise<void> {
    const { api, clock, logger } = this.#c;
    const nowMs = clock.nowMs();
    // That wait is part of every restart too, and ends by itself.
    if (text.endsWith(JUST_STARTED) && !text.includes(';')) return;
    this.#waitingSinceMs ??= nowMs;
    const gapMs = text === this.#warned.text ? REPEAT_MS : WARNING_GAP_MS;
    if (nowMs - this.#waitingSinceMs < QUIET_MS || nowMs - this.#warned.atMs < gapMs) return;
    this.#warned = { text, atMs: nowMs };
    logger.warn({ reason: text }, 'the servers are not as the release wants them');
    await tellOf(api, reference, { type: 'Warning', reason: 'Waiting', message: text });
  }
}
