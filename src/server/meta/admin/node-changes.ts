import { settlesWithin } from '../../../base/async.ts';
import type { BlockNodesRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { Timers } from '../../../ports/clock.ts';
import { type ManageBlockNodesComponents, manageBlockNodes, Refusal } from './manage-block-nodes.ts';

/** An outcome waits this long for the next call. A later call may meet other copies. */
const OUTCOME_KEPT_MS = 5_000;

type Result = Awaited<ReturnType<typeof manageBlockNodes>>;

interface Run {
  /** Equal for equal requests. */
  readonly request: string;
  readonly stop: AbortController;
  readonly progress: { checked: number };
  readonly result: Promise<Result>;
}

/**
 * The changes of block nodes that are under way. A removal checks all blocks of the cluster, so it
 * outlives the call that has started it. An equal request joins it, and another change of the same
 * node ends it.
 */
export class NodeChanges {
  readonly #timers: Timers;
  /** A node has at most one change and one trial. */
  readonly #runs = new Map<string, Run>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** `manageBlockNodes`, which answers with its progress after the `waitMs` of the request. */
  async manage(components: ManageBlockNodesComponents, request: BlockNodesRequest): Promise<Result> {
    const asked = request.change ?? request.trial;
    if (asked === undefined) return await manageBlockNodes(components, request);
    const key = `${request.change === undefined ? 'trial' : 'change'} ${asked.id}`;
    const text = `${asked.mode} ${asked.force}`;
    let run = this.#runs.get(key);
    if (run?.request !== text) {
      run?.stop.abort(new Refusal(`another command has changed ${asked.id}`, 'see: ringfs node list'));
      run = this.#start(key, text, components, request);
    }
    if (request.waitMs !== undefined && !(await settlesWithin(run.result, request.waitMs, this.#timers))) {
      return { $case: 'checked', value: run.progress.checked };
    }
    return await run.result.finally(() => this.#forget(key, run));
  }

  #start(key: string, text: string, components: ManageBlockNodesComponents, request: BlockNodesRequest): Run {
    const [stop, progress] = [new AbortController(), { checked: 0 }];
    const signal = AbortSignal.any([components.signal, stop.signal]);
    const onChecked = (part: number): void => {
      progress.checked = part;
    };
    const result = manageBlockNodes({ ...components, signal, onChecked }, request);
    const run = { request: text, stop, progress, result };
    this.#runs.set(key, run);
    const expire = (): void => void this.#timers.after(OUTCOME_KEPT_MS, () => this.#forget(key, run));
    result.then(expire, expire);
    return run;
  }

  #forget(key: string, run: Run): void {
    if (this.#runs.get(key) === run) this.#runs.delete(key);
  }
}
