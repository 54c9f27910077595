import { lutimesSync, openSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { StoreReport } from '../../../mount/control-socket.ts';
import { loadDescriptorCalls } from '../../../mount/descriptor-calls.ts';
import type { KernelConnection } from '../../../mount/devfuse/front-end.ts';
import { countHolders, fetchConnection, type Holder, offerConnection } from '../../../mount/keeper/holder.ts';
import {
  type Attachment,
  bootId,
  createKept,
  type KeptSettings,
  memoryFolder,
  processId,
  readKept,
  removeKept,
} from '../../../mount/keeper/kept-mount.ts';
import { ownProgram } from '../../../mount/keeper/kept-program.ts';
import type { Succession } from '../../../mount/keeper/messages.ts';
import { recordFolder } from '../../../mount/serving-process.ts';
import { keyFileInUse } from '../../admin/discovery/keys.ts';
import { defined } from '../../base/assert.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { processState } from '../../io/os/process-state.ts';
import { KeyRing } from '../../io/tls/key-ring.ts';
import { processKeys } from '../../io/tls/process-keys.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { Logger } from '../../ports/logger.ts';
import { TakeoverError } from '../../ports/shared-memory.ts';
import { keepNoting } from './cluster-note.ts';
import type { KeeperLink } from './keeper-link.ts';
import { KeyProof } from './key-proof.ts';
import type { MountOptions } from './mount-client.ts';
import type { Driver } from './mount-driver.ts';
import type { MountLink } from './mount-link.ts';
import { createMountMemory, type MountMemory, openMountMemory } from './mount-memory.ts';
import { checkCluster, problemOfSuccession } from './takeover-checks.ts';

/** The interval at which a worker looks for a new limit, for its log. */
const CHECK_MS = 30_000;
/** Cleaners count ages in days. */
const RENEWAL_MS = 3_600_000;

interface Kept {
  readonly link: KeeperLink;
  readonly folder: string;
  readonly memory: MountMemory;
}

/** The part of a worker that lets its mount outlive it: the memory, and the kernel's connection. */
export class Survival {
  readonly #kept: Kept | undefined;
  #limit: string | undefined;
  #keyProof: KeyProof | undefined;
  #holder: Holder | undefined;
  #attachment: Attachment | undefined;
  #isRemoved = false;
  counts: Pick<Succession, 'restarts' | 'upgrades'> = { restarts: 0, upgrades: 0 };
  /** The connection of the predecessor. */
  inherited: KernelConnection | undefined;

  private constructor(keptOrLimit: Kept | string) {
    if (typeof keptOrLimit === 'string') this.#limit = keptOrLimit;
    else this.#kept = keptOrLimit;
  }

  /** Never throws: a mount that cannot survive still works. */
  static ofNewMount(
    link: KeeperLink | undefined,
    settings: KeptSettings,
    { driver, intentLog }: { readonly driver: Driver; readonly intentLog: boolean },
  ): Survival {
    if (!intentLog) return new Survival('it has the option nointentlog');
    if (driver !== 'devfuse') return new Survival('that needs the driver devfuse');
    if (link === undefined) return new Survival('that needs the npm package koffi');
    let folder: string | undefined;
    try {
      const processes = { keeper: processId(link.pid), worker: processId(process.pid), isServing: false };
      folder = createKept({
        bootId: bootId(),
        ...processes,
        restarts: 0,
        upgrades: 0,
        program: ownProgram(),
        settings,
      });
      return new Survival({ link, folder, memory: createMountMemory(memoryFolder(folder)) });
    } catch (error) {
      if (folder !== undefined) removeKept(folder);
      return new Survival(`the intent log cannot be made (${(error as Error).message})`);
    }
  }

  /** No earlier worker may run. Rejects with TakeoverError if no later one can take over either. */
  static async ofSuccessor(
    link: KeeperLink,
    folder: string,
    { restarts, upgrades }: Succession,
  ): Promise<Survival> {
    const attachment = readKept(folder)?.state.attachment;
    if (attachment === undefined) throw new TakeoverError(`the files in ${folder} were deleted`);
    const fd = await fetchConnection(folder);
    if (fd === undefined && (await countHolders(folder)) === 0) {
      throw new TakeoverError(`the sockets in ${folder} were deleted`);
    }
    if (fd === undefined) throw new Error('no process hands over the connection to the kernel');
    const holder = await offerConnection(folder, fd);
    const survival = new Survival({ link, folder, memory: openMountMemory(memoryFolder(folder)) });
    survival.counts = { restarts, upgrades };
    survival.inherited = { ...attachment, fd };
    survival.#attachment = attachment;
    survival.#holder = holder;
    return survival;
  }

  get folder(): string | undefined {
    return this.#kept?.folder;
  }

  /** Why the mount would end with this process. Never rejects. */
  async limit(): Promise<string | undefined> {
    if (this.#limit !== undefined || this.#kept === undefined) return this.#limit;
    const { link, folder } = this.#kept;
    if (!link.isAlive) return 'its keeper has ended, and ringfs mount --replace starts a new one';
    if (processState(link.pid)?.state === 'T') return `its keeper, process ${link.pid}, is stopped`;
    const problem = await problemOfSuccession(folder, { program: ownProgram(), key: keyFileInUse() });
    return problem ?? (await this.#keyProof?.problem());
  }

  /** For the front end. */
  get components(): { memory?: MountMemory; onAttached?: (connection: KernelConnection) => Promise<void> } {
    if (this.#kept === undefined) return {};
    const { memory, folder } = this.#kept;
    const onAttached = async ({ fd, ...attachment }: KernelConnection): Promise<void> => {
      this.#attachment = attachment;
      try {
        this.#holder ??= await offerConnection(folder, fd);
      } catch (error) {
        this.#limit = (error as Error).message;
      }
    };
    return { memory, onAttached };
  }

  /** Runs `start` for the inherited connection. False if the kernel has ended that. */
  async unlessEnded(start: () => Promise<void>): Promise<boolean> {
    const holder = defined(this.#holder, 'the inherited connection');
    try {
      if (!holder.hasEnded()) await start();
    } catch (error) {
      if (!holder.hasEnded()) throw error;
    }
    return !holder.hasEnded();
  }

  /** Tells the keeper that this worker serves. */
  async begin(
    client: TreeClient,
    ask: MountLink['ask'],
    frontEnd: { readonly directory: string; readonly takeoverLimit?: string | undefined },
    { options, logger }: { readonly options: MountOptions; readonly logger: Logger },
  ): Promise<void> {
    client.restarts = this.counts.restarts;
    if (this.#kept === undefined) return;
    const { link, folder } = this.#kept;
    this.#limit ??= frontEnd.takeoverLimit;
    if (this.#limit === undefined) {
      keepNoting(folder, client);
      await guardAgainstCleaners(folder);
      link.ask = ask;
      if (this.inherited !== undefined && link.assignment.role !== 'successor') {
        // A new program must show that it can resume the session. The keeper limits its silence.
        await link.reportProgress(client.files.takeover, () => stepsOf(client));
      }
      const attachment = defined(this.#attachment, 'the mounted device');
      await link.send({ type: 'serving', folder, attachment });
      if (link.assignment.role === 'first') this.#limit = await link.kept;
    }
    if (this.#limit !== undefined) return this.#holder?.release();
    const keys = processKeys();
    const connect = (): Promise<void> =>
      checkCluster(folder, { ...options, addresses: client.meta.servers.addresses }, logger);
    if (keys instanceof KeyRing) this.#keyProof = new KeyProof(keys, connect, logger);
    this.#logLimits(logger, await this.limit());
  }

  #logLimits(logger: Logger, last: string | undefined): void {
    const look = async (): Promise<void> => {
      const limit = await this.limit();
      if (this.#isRemoved) return;
      if (limit !== last && limit !== undefined) logger.error({ limit }, 'the mount survives no crash');
      if (limit !== last && limit === undefined) logger.info({}, 'the mount survives a crash again');
      this.#logLimits(logger, limit);
    };
    setTimeout(() => void look(), CHECK_MS).unref();
  }

  /** The data is stored, on the local disk, or given up. So no successor is needed. */
  async end(report: StoreReport): Promise<void> {
    await this.#kept?.link.send({ type: 'ending', report });
    this.#remove();
  }

  /** For an attempt that has mounted nothing. The process may try again. */
  discard(): void {
    this.#remove();
    this.#kept?.memory.intents.close();
    this.#kept?.memory.shared.close();
  }

  #remove(): void {
    this.#isRemoved = true;
    this.#holder?.release();
    if (this.#kept !== undefined) removeKept(this.#kept.folder);
  }
}

/** Grows as the client gets further with the leader. Undefined while it has none. */
function stepsOf({ meta, blocks }: TreeClient): number | undefined {
  const { leader, requests, retries, commits } = meta.stats();
  return leader === undefined ? undefined : requests - retries + commits + blocks.stats().puts;
}

/**
 * systemd-tmpfiles skips a tree whose directory has a flock (tmpfiles.d(5)). Other cleaners go by
 * the times of files, which stores into a map do not renew. The guard ends with this process.
 */
async function guardAgainstCleaners(keptFolder: string): Promise<void> {
  const calls = await loadDescriptorCalls();
  const trees = new Set([join(keptFolder, '../..'), join(recordFolder(), '..')]);
  const locks = [...trees].flatMap((tree) => ifReadable(() => openSync(tree, 'r')) ?? []);
  const sessions = join(recordFolder(), '../sessions');
  const renew = (): void => {
    // A cleaner has its own lock while it runs, so the first attempt may fail.
    for (const fd of locks) calls.tryLock(fd, 'shared');
    const now = new Date();
    for (const folder of [...trees, recordFolder(), sessions, keptFolder, memoryFolder(keptFolder)]) {
      for (const name of ['.', ...(ifReadable(() => readdirSync(folder)) ?? [])]) {
        ifReadable(() => lutimesSync(join(folder, name), now, now));
      }
    }
  };
  renew();
  setInterval(renew, RENEWAL_MS).unref();
}
