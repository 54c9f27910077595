import { createHash } from 'node:crypto';
import { readFile, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import path from 'node:path';
import { ReserveFile, type ReserveFileComponents } from '../../io/os/reserve-file.ts';
import { StartStoppedError } from './first-start.ts';

type StoringRole = 'meta' | 'block';

/** The disks of the roles of a server. Each disk has one reserve file. */
export class ServerDisks {
  readonly #components: ReserveFileComponents;
  readonly #reserves: ReserveFile[] = [];
  readonly #abort = new AbortController();
  /** Why the start waits. Undefined: it does not. */
  waiting: string | undefined;
  readonly #ids = new Map<StoringRole, string>();

  constructor(components: ReserveFileComponents) {
    this.#components = components;
  }

  /**
   * Call it before the stores of the roles are opened. If it has to wait for space, it calls
   * `listen` first, so that the status tells why. Throws errors of the disk, and StartStoppedError.
   */
  async start(data: string, roles: readonly string[], listen: () => Promise<void>): Promise<void> {
    for (const role of ['meta', 'block'] as const) {
      if (!roles.includes(role)) continue;
      const folder = path.join(data, role);
      const id = await diskId(folder).catch(() => diskId(data));
      const isKnown = [...this.#ids.values()].includes(id);
      this.#ids.set(role, id);
      if (isKnown) continue;
      const reserve = new ReserveFile(this.#components, folder);
      this.#reserves.push(reserve);
      await reserve.start(this.#abort.signal, async () => {
        this.waiting = `the disk of ${folder} is full: free some space, and this server starts by itself`;
        this.#components.logger.error({ folder }, 'the disk is full: the start waits for space');
        await listen();
      });
      this.waiting = undefined;
    }
  }

  stopWaiting(): void {
    this.#abort.abort(new StartStoppedError());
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
    await Promise.all(this.#reserves.map((reserve) => reserve.stop()));
  }
}

/** Containers of one machine have their own host names, but the same boot id. */
async function diskId(folder: string): Promise<string> {
  const { dev } = await stat(folder);
  const machine = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(hostname);
  return createHash('sha256').update(`${machine} ${dev}`).digest('hex').slice(0, 32);
}
