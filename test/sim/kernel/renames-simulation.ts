import type { KernelCaches } from '../../../mount/devfuse/kernel-caches.ts';
import { OPCODE } from '../../../mount/devfuse/protocol/constants.ts';
import { ERRNO } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { RENAME_EXCHANGE, RENAME_NOREPLACE, S_IFREG } from '../../../src/base/posix.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import { MountScene } from '../../support/meta/mount-scene.ts';
import { fuseRequest, initBody } from '../../support/mount/fuse-requests.ts';
import { bytes, ROOT } from '../../support/mount/vfs-fixture.ts';
import { lineLogger } from '../../support/output/mount-logger.ts';
import { ModelWorker } from './model-worker.ts';
import { type Path, RenameKernel } from './rename-kernel.ts';

const MOUNTS = 3;
const THREADS = [11, 12];
const CALLS = 12;

/**
 * Threads of several mounts rename one inode back and forth, and use it. Each has a model of the
 * kernel, and the real dispatcher, VFS and cluster. The inode never has both names. So a rename may
 * succeed only by a RENAME, and no call may fail with ESTALE.
 */
export class RenamesSimulation {
  readonly violations: string[] = [];
  readonly kernels: RenameKernel[] = [];
  renames = 0;
  readonly #random: Random;
  readonly #scene: MountScene;
  readonly #plant: (caches: KernelCaches) => void;

  constructor(seed: number, plant: (caches: KernelCaches) => void = () => {}) {
    this.#random = seededRandom(seed);
    this.#scene = new MountScene({ members: 1, latencyMs: () => 1 + this.#random.below(3) });
    this.#scene.cluster.timers.skipTurns();
    this.#plant = plant;
  }

  run(): Promise<void> {
    return this.#scene.cluster.timers.resolve(this.#run());
  }

  async #run(): Promise<void> {
    const worksAhead = this.#oneIn(2);
    const names = Array.from({ length: MOUNTS }, (_, i) => `m${i}`);
    const mounts = await Promise.all(names.map((name) => this.#scene.mount(name, { worksAhead })));
    const flags = [0, 0, RENAME_NOREPLACE, RENAME_EXCHANGE][this.#random.below(4)]!;
    const paths = await this.#make(mounts[0]!.vfs, flags);
    for (const { vfs } of mounts) this.kernels.push(this.#kernelOn(vfs));
    await Promise.all(
      this.kernels.flatMap((kernel) => THREADS.map((thread) => this.#program(kernel, thread, paths, flags))),
    );
    for (const { vfs } of mounts) await vfs.close();
    for (const { meta } of mounts) await meta.close();
  }

  /** A file, a file with a second link, or a directory. An exchange has two of them. */
  async #make(vfs: Vfs, flags: number): Promise<readonly [Path, Path]> {
    const mkdir = async (parent: Ino, name: string): Promise<Ino> =>
      (await vfs.mkdir(ROOT, parent, bytes(name), 0o755)).ino as Ino;
    const [isDirectory, isLinked] = [this.#oneIn(3), this.#oneIn(2)];
    const near = await mkdir(ROOT_INO, 'near');
    const far = isDirectory || this.#oneIn(2) ? near : await mkdir(ROOT_INO, 'far');
    const paths = [
      [near, 'a'],
      [far, 'b'],
    ] as const;
    for (const [parent, name] of flags === RENAME_EXCHANGE ? paths : paths.slice(0, 1)) {
      const ino = isDirectory
        ? await mkdir(parent, name)
        : ((await vfs.mknod(ROOT, parent, bytes(name), S_IFREG | 0o644, 0)).ino as Ino);
      if (isLinked && !isDirectory) await vfs.link(ROOT, ino, near, bytes(`link-${name}`));
    }
    return paths;
  }

  #kernelOn(vfs: Vfs): RenameKernel {
    const { timers } = this.#scene.cluster;
    const traits = {
      checksPermissions: !this.#oneIn(4),
      revalidatesTargets: this.#oneIn(2),
      hidesThreads: this.#oneIn(4),
    };
    // As with squashed users.
    if (!traits.checksPermissions) Object.assign(vfs, { access: async () => {}, isLeased: () => false });
    const kernel = new RenameKernel(timers, this.#random, traits);
    const logger = lineLogger('warn', (line) => this.violations.push(line));
    this.#plant(new ModelWorker({ kernel, fileSystem: vfs, timers, logger }).caches);
    kernel.receive(fuseRequest(OPCODE.INIT, initBody()));
    return kernel;
  }

  async #program(
    kernel: RenameKernel,
    thread: number,
    paths: readonly [Path, Path],
    flags: number,
  ): Promise<void> {
    const { timers } = this.#scene.cluster;
    const losses: number[] = flags === RENAME_EXCHANGE ? [] : [ERRNO.ENOENT];
    const pauseMsMax = 2 ** this.#random.below(8);
    // At first all look at the name, as at a job. So their kernels have cached it for the claim.
    await kernel.use(thread, paths[0], false);
    for (let call = 0; call < CALLS; call++) {
      if (call > 0) await timers.sleep(this.#random.next() * pauseMsMax);
      const [from, to] = call === 0 || this.#oneIn(2) ? paths : [paths[1], paths[0]];
      if (call > 0 && this.#oneIn(3)) {
        const errno = await kernel.use(
          thread,
          this.#oneIn(4) ? [paths[0][0], 'link-a'] : from,
          this.#oneIn(2),
        );
        if (errno !== 0 && errno !== ERRNO.ENOENT) this.violations.push(`a use failed with ${errno}`);
        continue;
      }
      const { errno, isSent } = await kernel.rename(thread, from, to, flags);
      if (errno === 0) this.renames++;
      if (errno === 0 && !isSent) this.violations.push('a rename succeeded, and did nothing');
      // The kernel itself reports that the target exists by now.
      const isTaken = flags === RENAME_NOREPLACE && errno === ERRNO.EEXIST;
      if (errno !== 0 && !isTaken && !losses.includes(errno)) {
        this.violations.push(`a rename failed with ${errno}`);
      }
    }
  }

  #oneIn(count: number): boolean {
    return this.#random.below(count) === 0;
  }
}
