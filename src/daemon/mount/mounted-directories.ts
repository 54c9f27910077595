import { readMounts } from '../../../mount/mount-point.ts';
import { unless } from '../../base/errno.ts';
import { stepsTo } from '../../client/files/subdirectory.ts';
import { MOUNTED_DIRECTORIES_MAX } from '../../core/rules/versions.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { abortedAfter } from '../../text/until-signal.ts';

/** The kernel does not tell a file system of its bind mounts. */
const CHECK_INTERVAL_MS = 1_000;

/**
 * Tells the leader the subdirectories that the mount points of one file system show. A restore
 * leaves these in their places, because a mount point cannot change its root.
 */
export class MountedDirectories {
  readonly #client: TreeClient;
  /** By mount point and path. The kernel may show an old path after a rename by another mount. */
  #bound = new Map<string, number | undefined>();
  #told = '';

  /** `first` is the directory that the first mount point will show, if that is a bind mount. */
  constructor(client: TreeClient, first?: number) {
    this.#client = client;
    this.#bound.set('', first);
  }

  /** Sends the directories if they have changed. Throws FsError. */
  async tell(): Promise<void> {
    const { steps, meta } = this.#client;
    const roots = new Set([steps.at(-1)?.ino, ...this.#bound.values()]);
    const inos = [...roots].filter((ino) => ino !== undefined).slice(0, MOUNTED_DIRECTORIES_MAX);
    if (inos.join() === this.#told) return;
    await meta.settings.setMounted(inos);
    this.#told = inos.join();
  }

  /** Follows the bind mounts of a device until it is unmounted. Never rejects. */
  async follow(
    device: string,
    unmounted: Promise<unknown>,
    { timers, logger }: { readonly timers: Timers; readonly logger: Logger },
  ): Promise<void> {
    const ended = abortedAfter(unmounted);
    while (!ended.aborted) {
      try {
        await timers.sleep(CHECK_INTERVAL_MS, ended);
        await this.#findBound(device);
        await this.tell();
      } catch (error) {
        if (!ended.aborted) logger.debug({ err: error }, 'reporting the bind mounts failed');
      }
    }
  }

  async #findBound(own: string): Promise<void> {
    const bound = new Map<string, number | undefined>();
    for (const { device, root, mountPoint } of await readMounts()) {
      if (device !== own || root === '/') continue;
      const key = `${mountPoint}\0${root}`;
      bound.set(key, this.#bound.has(key) ? this.#bound.get(key) : await this.#directoryAt(root));
    }
    this.#bound = bound;
  }

  /** Undefined for a file, a removed directory and a directory of the past. */
  async #directoryAt(path: string): Promise<number | undefined> {
    const { meta, steps } = this.#client;
    const below = stepsTo({ meta, root: steps.at(-1)?.ino ?? meta.root }, path);
    return (await below.catch(unless('ENOENT', 'ENOTDIR', 'ESTALE')))?.at(-1)?.ino;
  }
}
