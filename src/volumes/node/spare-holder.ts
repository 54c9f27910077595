import { type Holder, holdConnection } from '../../../mount/keeper/holder.ts';
import { isAlive, readKept } from '../../../mount/keeper/kept-mount.ts';
import { findMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import type { Logger } from '../../ports/logger.ts';
import { saveIfLast } from './last-holder.ts';

interface Held {
  readonly holder: Holder;
  readonly folder: string;
  readonly device: string;
  /** The last time at which the mount had a keeper or a worker. */
  servedMs: number;
}

/** Keeps the kernel's connection of a mount open while the mount's pod is replaced. */
export class SpareHolder {
  readonly #logger: Logger;
  readonly #mountPoint: string;
  readonly #holdMsMax: number;
  #held: Held | undefined;
  #polling: Promise<void> | undefined;
  #isClosed = false;

  /** Calls wait while only the holder is left. After `holdMsMax`, they fail instead. */
  constructor(logger: Logger, mountPoint: string, holdMsMax: number) {
    this.#logger = logger;
    this.#mountPoint = mountPoint;
    this.#holdMsMax = holdMsMax;
  }

  /** Call it regularly, and one call at a time. */
  async poll(): Promise<void> {
    if (this.#isClosed) return;
    this.#polling = this.#poll();
    await this.#polling;
  }

  async #poll(): Promise<void> {
    if (this.#held !== undefined && !(await this.#keeps(this.#held))) await this.#release();
    this.#held ??= await this.#hold();
  }

  async #release(): Promise<void> {
    this.#held?.holder.release();
    this.#held = undefined;
    await saveIfLast(this.#mountPoint, this.#logger);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    await this.#polling?.catch(() => {});
    await this.#release();
  }

  async #hold(): Promise<Held | undefined> {
    const entry = await findMount(this.#mountPoint);
    const kept = entry && (await keptMount(entry));
    const holder = kept && (await holdConnection(kept.folder));
    if (entry === undefined || kept === undefined || holder === undefined) return undefined;
    this.#logger.info({ device: entry.device }, 'holding the connection of the mount');
    return { holder, folder: kept.folder, device: entry.device, servedMs: performance.now() };
  }

  async #keeps(held: Held): Promise<boolean> {
    const state = readKept(held.folder)?.state;
    if (state === undefined || held.holder.hasEnded()) return false;
    // A copy of an old mount in any container keeps its connection open. The new one comes first.
    const device = (await findMount(this.#mountPoint))?.device;
    if (device !== undefined && device !== held.device) return false;
    if (isAlive(state.keeper) || isAlive(state.worker)) held.servedMs = performance.now();
    if (performance.now() - held.servedMs < this.#holdMsMax) return true;
    this.#logger.error({}, 'the mount has not come back; pods get ENOTCONN until they are made again');
    await held.holder.abort(held.device);
    return false;
  }
}
