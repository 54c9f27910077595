import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { StoreReport } from '../../../mount/control-socket.ts';
import { isAlive, type KeptMount } from '../../../mount/keeper/kept-mount.ts';
import { findMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { settlesWithin } from '../../base/async.ts';
import type { Child } from '../../daemon/children/child.ts';
import { Supervisor } from '../../daemon/children/supervisor.ts';
import { findOrphan } from '../../daemon/mount/dead-mounts.ts';
import { linkToMount } from '../../daemon/mount/mount-link.ts';
import { forbiddenChanges, withFixedOf } from '../../daemon/mount/options/compare.ts';
import { parseMountOptions } from '../../daemon/mount/options/parse.ts';
import { packageFolder } from '../../daemon/package-manifest.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { saveIfLast } from './last-holder.ts';
import { hasPublications, tryLockMount } from './publications.ts';

export interface MountRunnerOptions {
  readonly source: string;
  readonly keyFile: string | undefined;
  readonly mountPoint: string;
  readonly options: string | undefined;
  /** Gets `ready`, or the reason against it, for the probe of the pod. */
  readonly stateFile: string;
  /** After a signal, the mount serves the pods with volumes for at most this time. */
  readonly lingerMs: number;
}

/** The pause after a failure doubles, because each attempt starts two processes. */
const PAUSE = { minMs: 500, maxMs: 8_000 };
/** The least time to store data at a stop. It is short, because a node may soon lose its power. */
const STORE_MS = 5_000;
const POLL_MS = 250;
/** A killed keeper and the first thread of its worker end sooner, also on an overloaded node. */
const DEATH_MS_MAX = 10_000;
/** The data is stored before. A copy of the mount in any container keeps the keeper alive. */
const UNMOUNT_MS_MAX = 5_000;
const OWN_OPTIONS = 'hold,nosharecache,fuseblk=off';

const timers = new SystemTimers();

const problemFile = (mountPoint: string): string => `${mountPoint}.problem`;

/** Why the last attempt to mount has failed, for the plugin in the other pod. */
export const mountProblem = (mountPoint: string): string | undefined =>
  ifReadable(() => readFileSync(problemFile(mountPoint), 'utf8')) || undefined;

/**
 * Runs the mount of a node in a pod. It takes a live mount over from the previous pod, and unmounts
 * only to change fixed options. It restarts the keeper itself, because the kubelet would wait for
 * up to five minutes.
 */
export class MountRunner {
  readonly #logger: Logger;
  readonly #options: MountRunnerOptions;
  readonly #supervisor = new Supervisor(timers, PAUSE);
  /** Keeps the plugin waiting from an unmount to the end of the next attempt to mount. */
  #lock: Disposable | undefined;
  #isServing = false;
  #hasServed = false;

  constructor(logger: Logger, options: MountRunnerOptions) {
    this.#logger = logger;
    this.#options = options;
  }

  /** Resolves after `stop`. */
  async run(): Promise<void> {
    const { mountPoint, stateFile } = this.#options;
    writeFileSync(stateFile, 'the mount is starting\n');
    await this.#supervisor.repeat(async () => {
      const entry = await findMount(mountPoint);
      if (entry === undefined) mkdirSync(mountPoint, { recursive: true });
      const kept = entry && (await keptMount(entry));
      const replaces = kept !== undefined && isAlive(kept.state.keeper);
      // A pod that was replaced takes the mount back only if its successor dies.
      const waits = this.#hasServed && (replaces || (await this.#isSuccessorMounting()));
      const live = replaces ? kept : await findOrphan(mountPoint);
      return waits || (await this.#keep(live, replaces)) ? 'done' : 'failed';
    });
  }

  async #isSuccessorMounting(): Promise<boolean> {
    if (this.#lock !== undefined) return false;
    using lock = await tryLockMount(this.#options.mountPoint, 'shared');
    return lock === undefined;
  }

  /** Runs one keeper to its end. Returns whether it has served. */
  async #keep(live: KeptMount | undefined, replaces: boolean): Promise<boolean> {
    const { source, keyFile, mountPoint } = this.#options;
    const { options, postponed } = optionsFor(live, `${OWN_OPTIONS},${this.#options.options ?? ''}`);
    const args = ['mount', source, mountPoint, '--foreground', '-o', options];
    if (keyFile !== undefined) args.push('--key', keyFile);
    if (replaces) args.push('--replace');
    // The script chooses the options of V8 for a mount.
    const keeper = this.#supervisor.start({ program: `${packageFolder()}/ringfs`, args, detached: true });
    let remounting: Promise<Disposable | undefined> | undefined;
    keeper.onMessage(({ ready }) => {
      if (ready === undefined) return;
      this.#isServing = true;
      this.#hasServed = true;
      this.#report(undefined);
      this.#unlock();
      if (postponed.length > 0) remounting = this.#unmountWhenUnused(keeper, postponed);
    });
    const how = await keeper.ended;
    const hasServed = this.#isServing;
    this.#isServing = false;
    if (keeper.process.exitCode !== 0 && !this.#supervisor.isHalted) {
      const { error = `the mount ended with ${how}`, hint } = keeper.failure ?? {};
      this.#report(hint === undefined ? error : `${error}; ${hint}`);
    }
    this.#unlock();
    this.#lock = await remounting;
    return hasServed;
  }

  #unlock(): void {
    this.#lock?.[Symbol.dispose]();
    this.#lock = undefined;
  }

  /** Returns the lock, if it has ended the keeper. Never rejects. */
  async #unmountWhenUnused(keeper: Child, options: readonly string[]): Promise<Disposable | undefined> {
    const { mountPoint } = this.#options;
    const isCurrent = (): boolean => keeper.isRunning && !this.#supervisor.isHalted;
    const lockIfUnused = async (): Promise<Disposable | undefined> => {
      if ((await hasPublications(mountPoint)) || (await this.#store(STORE_MS)) === 'pending') {
        return undefined;
      }
      const lock = await tryLockMount(mountPoint, 'exclusive');
      if (!(await hasPublications(mountPoint).catch(() => true)) && isCurrent()) return lock;
      lock?.[Symbol.dispose]();
      return undefined;
    };
    this.#logger.warn({ options }, 'some options take effect when no pod of this node has a volume');
    for (; isCurrent(); await sleep(POLL_MS)) {
      const lock = await lockIfUnused().catch((err: unknown) =>
        this.#logger.error({ err }, 'cannot mount anew'),
      );
      if (!lock) continue;
      this.#logger.info({ options }, 'mounting anew, with the new options');
      await keeper.stop('SIGTERM', UNMOUNT_MS_MAX, timers);
      return lock;
    }
    return undefined;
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

  /** Asks the mount to store the data that was written before the call. */
  async #store(limitMs: number): Promise<StoreReport['state']> {
    let state: StoreReport['state'] = 'pending';
    const store = async (): Promise<void> => {
      const link = await linkToMount(this.#options.mountPoint);
      ({ state } = await link.ask('store').finally(link.close));
    };
    await settlesWithin(store(), limitMs, timers);
    return state;
  }

  /**
   * Serves until a successor takes over, no pod has a volume, or the time is over. Then it ends the
   * processes. The plugin holds the mount for the next pod. Without a plugin, the node may be
   * shutting down, so closed files go to its disk. Returns whether all is stored.
   */
  async stop(): Promise<boolean> {
    const { mountPoint, lingerMs } = this.#options;
    this.#supervisor.halt();
    let isStored = true;
    for (const endMs = timers.nowMs() + lingerMs; this.#isServing; await sleep(POLL_MS)) {
      const isLast = timers.nowMs() >= endMs || !(await hasPublications(mountPoint));
      isStored = (await this.#store(Math.max(STORE_MS, endMs - timers.nowMs()))) === 'stored';
      if (isLast || (!isStored && timers.nowMs() >= endMs)) break;
    }
    const wasServing = this.#isServing;
    const entry = await findMount(mountPoint);
    const kept = entry && (await keptMount(entry));
    const keeper = this.#supervisor.child;
    // Any other signal would make the keeper unmount.
    keeper?.kill();
    if (kept !== undefined && keeper?.process.pid === kept.state.keeper.pid) await untilDead(keeper, kept);
    await saveIfLast(mountPoint, this.#logger);
    return isStored || !wasServing;
  }
}

/** The keeper counts as a holder until its last thread has ended, which only its parent learns. */
async function untilDead(keeper: Child, { state: { worker } }: KeptMount): Promise<void> {
  const endMs = timers.nowMs() + DEATH_MS_MAX;
  while ((keeper.isRunning || isAlive(worker)) && timers.nowMs() < endMs) await sleep(10);
}

/** The options for the next keeper, and the names of those that the live mount cannot take. */
function optionsFor(live: KeptMount | undefined, wanted: string): { options: string; postponed: string[] } {
  const old = (live?.state.settings as { options?: string } | undefined)?.options ?? wanted;
  // The keeper explains options that it cannot read.
  const postponed =
    ifReadable(() => forbiddenChanges(parseMountOptions(old), parseMountOptions(wanted), false)) ?? [];
  return { options: postponed.length > 0 ? withFixedOf(old, wanted) : wanted, postponed };
}
