import { msOfInstant } from '../../../base/instant.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Moment } from '../../../gen/ringfs/v1/namespace.ts';
import type { RowSource } from '../types.ts';
import type { Lifetime } from './lifetime.ts';
import { momentAfter } from './moments.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** A version that lasted so long is never thinned out. */
const LASTING_MS = 10 * MINUTE_MS;
const CACHED_MOMENTS_MAX = 4_096;

export interface ThinningOptions {
  /** The newest versions of a file, which all stay. */
  readonly whole: number;
  /** The versions before these that stay for whole minutes. Older ones stay for whole hours. */
  readonly byMinute: number;
}

export const THINNING: ThinningOptions = { whole: 32, byMinute: 64 };

/**
 * Limits the versions of a file that changes all the time, such as a log or a database. All files
 * keep the same times, so a database and its log are whole together at these.
 */
export class Thinning {
  readonly #source: RowSource;
  readonly #options: ThinningOptions;
  readonly #after = new LruMap<number, Moment | undefined>(CACHED_MOMENTS_MAX);
  #ino = 0;
  #kept = 0;

  constructor(source: RowSource, options: ThinningOptions = THINNING) {
    this.#source = source;
    this.#options = options;
  }

  /** The versions of a file must come in a row, newest first. */
  async keeps(version: Lifetime): Promise<boolean> {
    if (version.ino !== this.#ino) this.#kept = 0;
    this.#ino = version.ino;
    const { whole, byMinute } = this.#options;
    const stepMs = this.#kept < whole + byMinute ? MINUTE_MS : HOUR_MS;
    const stays = this.#kept < whole || (await this.#isLandmark(version, stepMs));
    this.#kept += Number(stays);
    return stays;
  }

  /** Whether the version lasted long, or a multiple of `stepMs` names a moment that has it. */
  async #isLandmark({ born, died }: Lifetime, stepMs: number): Promise<boolean> {
    const [first, next] = [await this.#momentAfter(born), await this.#momentAfter(died)];
    if (first === undefined || next === undefined) return true;
    const [fromMs, toMs] = [msOfInstant(first.time!), msOfInstant(next.time!)];
    return next.elapsedMs - first.elapsedMs >= LASTING_MS || Math.ceil(fromMs / stepMs) * stepMs <= toMs;
  }

  async #momentAfter(index: number): Promise<Moment | undefined> {
    const moment = this.#after.get(index) ?? (await momentAfter(this.#source, index));
    this.#after.set(index, moment);
    return moment;
  }
}
