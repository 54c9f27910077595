import { FsError } from '../base/errno.ts';
import { connect, type RingFs } from '../library/index.ts';
import type { Logger } from '../ports/logger.ts';
import { lostLimits } from './fullness.ts';
import { volumeChore } from './volume-chore.ts';
import { Volumes } from './volumes.ts';

export interface VolumePlace {
  readonly servers: readonly string[];
  readonly keyFile: string | undefined;
  readonly root: string;
}

/** Docker and the sidecars wait a minute, and must get the reason before. */
const TIMEOUT_MS = 20_000;
const CONNECT_TIMEOUT_MS = 10_000;
const SWEEP_INTERVAL_MS = 3_600_000;

interface Connection {
  readonly tree: RingFs;
  readonly volumes: Volumes;
}

/**
 * The connection of a driver. It is made by the first call, so that a driver without servers or
 * with a wrong key still runs, and answers with the reason.
 */
export class VolumeClient {
  readonly #locate: () => Promise<VolumePlace>;
  readonly #timeoutMs: number;
  #connection: Promise<Connection> | undefined;

  constructor(locate: () => Promise<VolumePlace>, timeoutMs = TIMEOUT_MS) {
    this.#locate = locate;
    this.#timeoutMs = timeoutMs;
  }

  async #connect(): Promise<Connection> {
    const { root, ...cluster } = await this.#locate();
    const timeoutMs = this.#timeoutMs;
    const connectTimeoutMs = Math.min(timeoutMs, CONNECT_TIMEOUT_MS);
    const tree = await connect({ ...cluster, uid: 0, gid: 0, timeoutMs, connectTimeoutMs });
    return { tree, volumes: new Volumes(tree, root) };
  }

  async use<T>(work: (volumes: Volumes, tree: RingFs) => Promise<T>): Promise<T> {
    this.#connection ??= this.#connect();
    const connection = this.#connection;
    let opened: Connection | undefined;
    try {
      opened = await connection;
      return await work(opened.volumes, opened.tree);
    } catch (error) {
      // A restored cluster or a replaced key needs a new client.
      const isBroken =
        error instanceof FsError && ['ETIMEDOUT', 'EIO', 'ESTALE', 'EACCES'].includes(error.code);
      if (this.#connection === connection && (opened === undefined || isBroken)) void this.close();
      throw error;
    }
  }

  /** Empties the trash, and logs volumes that need care, until the result is disposed. */
  sweeping(logger: Logger): Disposable {
    return volumeChore(logger, 'removing old volumes', SWEEP_INTERVAL_MS, async () => {
      for (const path of await this.use(({ trash }) => trash.sweep())) {
        logger.info({ path }, 'removed an old volume');
      }
      const all = await this.use((volumes) => volumes.list(({ message }) => logger.warn({}, message)));
      for (const text of all.flatMap((volume) => lostLimits(volume) ?? [])) logger.warn({}, text);
    });
  }

  /** Never rejects: no call leaves unsent data. A later call connects again. */
  async close(): Promise<void> {
    const connection = this.#connection;
    this.#connection = undefined;
    await connection?.then(({ tree }) => tree.close()).catch(() => {});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
