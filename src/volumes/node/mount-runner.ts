import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isAlive } from '../../../mount/keeper/kept-mount.ts';
import { findMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { settlesWithin } from '../../base/async.ts';
import { Backoff } from '../../base/backoff.ts';
import type { ChildMessage } from '../../daemon/local-cluster/ringfs-child.ts';
import { linkToMount } from '../../daemon/mount/mount-link.ts';
import { packageFolder } from '../../daemon/package-manifest.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';

export interface MountRunnerOptions {
  readonly source: string;
  readonly keyFile: string | undefined;
  readonly mountPoint: string;
  readonly options: string | undefined;
  /** Gets `ready`, or the reason against it, for the probe of the pod. */
  readonly stateFile: string;
}

/** The pause after a failure doubles, because each attempt starts two processes. */
const PAUSE = { minMs: 500, maxMs: 8_000 };
/** Below the grace period of the pod. Data that is not stored by then waits in the intent log. */
const STORE_MS_MAX = 20_000;

const problemFile = (mountPoint: string): string => `${mountPoint}.problem`;

/** Why the last attempt to mount has failed, for the plugin in the other pod. */
export const mountProblem = (mountPoint: string): string | undefined =>
  ifReadable(() => readFileSync(problemFile(mountPoint), 'utf8')) || undefined;

/**
 * Runs the mount of a node in a pod. It takes a live mount over from the previous pod, and never
 * unmounts. It restarts the keeper itself, because the kubelet would wait for up to five minutes.
 */
export class MountRunner {
  readonly #logger: Logger;
  readonly #options: MountRunnerOptions;
  #keeper: ChildProcess | undefined;
  #isServing = false;
  #hasServed = false;
  #isStopping = false;

  constructor(logger: Logger, options: MountRunnerOptions) {
    this.#logger = logger;
    this.#options = options;
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    const { mountPoint, stateFile } = this.#options;
    writeFileSync(stateFile, 'the mount is starting\n');
    const backoff = new Backoff(PAUSE);
    while (!this.#isStopping) {
      const entry = await findMount(mountPoint);
      if (entry === undefined) mkdirSync(mountPoint, { recursive: true });
      const kept = entry && (await keptMount(entry));
      const replaces = kept !== undefined && isAlive(kept.state.keeper);
      // A pod that was replaced takes the mount back only if its successor dies.
      const waits = this.#isStopping || (replaces && this.#hasServed);
      const hasFailed = !waits && !(await this.#keep(replaces));
      if (!hasFailed) backoff.reset();
      await sleep(backoff.nextMs());
    }
  }

  /** Runs one keeper to its end. Returns whether it has served. */
  async #keep(replaces: boolean): Promise<boolean> {
    const { source, keyFile, mountPoint, options } = this.#options;
    const args = ['mount', source, mountPoint, '--foreground', '-o', 'hold,nosharecache,fuseblk=off'];
    if (options !== undefined) args.push('-o', options);
    if (keyFile !== undefined) args.push('--key', keyFile);
    if (replaces) args.push('--replace');
    // The script chooses the options of V8 for a mount.
    const keeper = spawn(`${packageFolder()}/ringfs`, args, {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      detached: true,
    });
    this.#keeper = keeper;
    let problem: string | undefined;
    keeper.on('message', ({ ready, error, hint }: ChildMessage) => {
      if (error !== undefined) problem = hint === undefined ? error : `${error}; ${hint}`;
      if (ready === undefined) return;
      this.#isServing = true;
      this.#hasServed = true;
      this.#report(undefined);
    });
    const [code, signal] = await once(keeper, 'close');
    const hasServed = this.#isServing;
    this.#isServing = false;
    this.#keeper = undefined;
    if (code !== 0 && !this.#isStopping) this.#report(problem ?? `the mount ended with ${signal ?? code}`);
    return hasServed;
  }

  #report(problem: string | undefined): void {
    const { mountPoint, stateFile } = this.#options;
    try {
      writeFileSync(stateFile, `${problem ?? 'ready'}\n`);
      if (problem === undefined) rmSync(problemFile(mountPoint), { force: true });
      else writeFileSync(problemFile(mountPoint), problem);
    } catch (err) {
      this.#logger.error({ err, problem }, 'cannot record the state of the mount');
    }
  }

  /** Ends the processes, and leaves the mount to the next pod. Returns whether all is stored. */
  async stop(): Promise<boolean> {
    this.#isStopping = true;
    let isStored = !this.#isServing;
    const store = async (): Promise<void> => {
      const link = await linkToMount(this.#options.mountPoint);
      isStored = (await link.ask('store').finally(link.close)).state === 'stored';
    };
    if (!isStored) await settlesWithin(store(), STORE_MS_MAX, new SystemTimers());
    const pid = this.#keeper?.pid;
    // Any other signal would make the keeper unmount.
    if (pid !== undefined) ifReadable(() => process.kill(-pid, 'SIGKILL'));
    return isStored;
  }
}
