import { deferred } from '../../base/async.ts';
import { asFsError, type FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Logger } from '../../ports/logger.ts';
import type { ChangeListener, LockEvent } from '../../ports/meta-service.ts';

type OpenInodesProbe = (inos: readonly Ino[]) => Promise<readonly Ino[]>;

/** Callbacks that learn what happens in the cluster. Their errors are logged. */
export class Listeners {
  readonly #logger: Logger;
  readonly #changes: ChangeListener[] = [];
  readonly #locks: ((event: LockEvent) => void)[] = [];
  #openInodes: OpenInodesProbe = () => Promise.resolve([]);
  /** A new worker says hello before its VFS has restored the locks. */
  readonly #releaser = deferred<(ino: Ino) => Promise<void>>();

  /** See the methods of MetaService that set these. */
  onLoss: (inos: readonly Ino[], error: FsError) => void = () => undefined;
  onRecovery: () => void = () => undefined;
  onReads: (inos: readonly Ino[]) => void = () => undefined;
  /** A leader has accepted the hello. */
  onConnected: () => void = () => undefined;
  /** A turn of this client in these directories has begun. */
  onTurn: (directories: readonly number[]) => void = () => undefined;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  onChange(listener: ChangeListener): void {
    this.#changes.push(listener);
  }

  onLocks(listener: (event: LockEvent) => void): void {
    this.#locks.push(listener);
  }

  setOpenInodesProbe(probe: OpenInodesProbe): void {
    this.#openInodes = probe;
  }

  setReleaser(finish: (ino: Ino) => Promise<void>): void {
    this.#releaser.resolve(finish);
  }

  /** Never rejects. */
  async finishReleases(ino: Ino): Promise<void> {
    try {
      await (await this.#releaser.promise)(ino);
    } catch (error) {
      this.#logger.error({ err: asFsError(error), ino }, 'finishing the releases of locks failed');
    }
  }

  changed(...change: Parameters<ChangeListener>): void {
    for (const listener of this.#changes) this.#guard('a listener for changes', () => listener(...change));
  }

  /** These inodes are not watched any more. `replayed`: their versions may differ from now on. */
  forgotten(inos: readonly number[], more?: { readonly replayed: true }): void {
    this.changed(
      inos.map((ino) => ({ ino: ino as Ino, version: 0, dataChanged: true, removed: false, ...more })),
    );
  }

  lock(event: LockEvent): void {
    for (const listener of this.#locks) this.#guard('a listener for locks', () => listener(event));
  }

  /** If the probe fails, all inodes count as open, so that no open file loses its content. */
  async openAmong(inos: Ino[]): Promise<number[]> {
    try {
      return [...(await this.#openInodes(inos))];
    } catch (error) {
      this.#logger.error({ err: asFsError(error) }, 'the probe of open inodes failed');
      return inos;
    }
  }

  #guard(who: string, call: () => void): void {
    try {
      call();
    } catch (error) {
      this.#logger.error({ err: asFsError(error) }, `${who} failed`);
    }
  }
}
