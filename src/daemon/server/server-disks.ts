import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import path from 'node:path';
import { defined } from '../../base/assert.ts';
import { type DiskHealth, DiskUse } from '../../gen/ringfs/v1/health.ts';
import { ThreadProbe } from '../../io/disk-probe/thread-probe.ts';
import { ReserveFile, type ReserveFileComponents } from '../../io/os/reserve-file.ts';
import type { OwnDisk } from '../../ports/own-disk.ts';
import { WatchedDisk } from '../../server/disks/watched-disk.ts';

type StoringRole = 'meta' | 'block';

const USES = { meta: DiskUse.METADATA, block: DiskUse.BLOCKS } as const;

/** The disks of the roles of a server. Each disk has one reserve file and one watch. */
export class ServerDisks {
  readonly #components: ReserveFileComponents;
  readonly #reserves: ReserveFile[] = [];
  /** Why the start waits. Undefined: it does not. */
  waiting: string | undefined;
  readonly #ids = new Map<StoringRole, string>();
  /** Roles on one disk share its watch. */
  readonly #watched = new Map<StoringRole, WatchedDisk>();

  constructor(components: ReserveFileComponents) {
    this.#components = components;
  }

  /**
   * Call it before the stores of the roles are opened. If it has to wait for space, it calls
   * `listen` first, so that the status tells why. Throws disk errors, and `signal.reason`.
   */
  async start(
    data: string,
    roles: readonly string[],
    listen: () => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    for (const role of ['meta', 'block'] as const) {
      if (!roles.includes(role)) continue;
      const folder = path.join(data, role);
      const id = await diskId(folder).catch(() => diskId(data));
      const sharer = [...this.#ids.keys()].find((other) => this.#ids.get(other) === id);
      this.#ids.set(role, id);
      if (sharer !== undefined) {
        this.#watched.set(role, this.#watchOf(sharer));
        continue;
      }
      const reserve = new ReserveFile(this.#components, folder);
      this.#reserves.push(reserve);
      await reserve.start(signal, async () => {
        this.waiting = `the disk of ${folder} is full: free some space, and this server starts by itself`;
        this.#components.logger.error({ folder }, 'the disk is full: the start waits for space');
        await listen();
      });
      this.waiting = undefined;
      // A role may move or replace its own folder.
      await this.#watch(role, id === (await diskId(data)) ? data : folder);
    }
  }

  async #watch(role: StoringRole, folder: string): Promise<void> {
    const { timers, logger } = this.#components;
    const disk = new WatchedDisk({ probe: await ThreadProbe.open(folder), timers, logger }, folder);
    this.#watched.set(role, disk);
    disk.start();
  }

  /** The disk of a role that this server has. Call it after `start`. */
  readonly of = (role: StoringRole): OwnDisk => this.#watchOf(role);

  #watchOf(role: StoringRole): WatchedDisk {
    return defined(this.#watched.get(role), 'the disk of a role');
  }

  /** `ofBlocks` is what an open block store says of its disk. */
  disks(ofBlocks?: DiskHealth): DiskHealth[] {
    return [...this.#watched].map(
      ([role, disk]) => (role === 'block' && ofBlocks) || disk.health(USES[role]),
    );
  }

  /** Undefined unless a disk has failed or hangs. */
  get problem(): string | undefined {
    const problem = [...this.#watched.values()].find((disk) => disk.problem !== undefined)?.problem;
    const advice =
      'this server uses it again as soon as it works, and a new disk after a restart with --rejoin';
    return problem && `${problem}: check the disk; ${advice}`;
  }

  /**
   * Names the file system of the blocks. All processes of this machine get the same name for it.
   */
  get blockDiskId(): string {
    return this.#ids.get('block') ?? '';
  }

  get blocksShareMetadataDisk(): boolean {
    return this.#ids.get('block') === this.#ids.get('meta');
  }

  async stop(): Promise<void> {
    for (const disk of new Set(this.#watched.values())) disk.stop();
    await Promise.all(this.#reserves.map((reserve) => reserve.stop()));
  }
}

/** Containers of one machine have their own host names, but the same boot id. */
async function diskId(folder: string): Promise<string> {
  const { dev } = await stat(folder);
  const machine = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(hostname);
  return createHash('sha256').update(`${machine} ${dev}`).digest('hex').slice(0, 32);
}
