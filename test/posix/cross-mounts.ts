import { mkdtempSync, rmSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type Mode, modeOption } from '../support/processes/mount-mode.ts';
import { ringfs, TestCluster } from '../support/processes/test-cluster.ts';

/**
 * A cluster with three mounts. Each mount has its own process and file system, as on three
 * machines.
 */
export class MountedThrice {
  readonly cluster: TestCluster;
  readonly #options: string;
  readonly #others: readonly string[];

  private constructor(cluster: TestCluster, options: string, others: readonly string[]) {
    this.cluster = cluster;
    this.#options = options;
    this.#others = others;
  }

  static async start(
    driver: 'devfuse' | 'fuse-native' = 'devfuse',
    { mode, isSingle = false }: { readonly mode?: Mode; readonly isSingle?: boolean } = {},
  ): Promise<MountedThrice> {
    const options = `driver=${driver},${modeOption(mode)}`;
    const cluster = await (isSingle
      ? TestCluster.startSingle('--driver', driver, '-o', options)
      : TestCluster.startWithDriver(driver, '-o', options));
    const others = ['second', 'third'].map((name) => mkdtempSync(path.join(tmpdir(), `ringfs-${name}-`)));
    const mounted = new MountedThrice(cluster, options, others);
    try {
      for (const other of others) mounted.mountAgain(other);
    } catch (error) {
      await mounted.remove();
      throw error;
    }
    return mounted;
  }

  /** Mounts the cluster on one of the other directories. Throws if that fails. */
  mountAgain(dir: string): void {
    const log = path.join(this.cluster.data, 'logs', `${path.basename(dir)}.log`);
    const options = `nosharecache,${this.#options},log=${log}`;
    const { status, stderr } = ringfs('mount', this.cluster.addresses.join(','), dir, '-o', options);
    if (status !== 0) throw new Error(`mount ${dir} failed: ${stderr}`);
  }

  get mounts(): readonly string[] {
    return [this.cluster.mount, ...this.#others];
  }

  /** Creates a directory, runs `work` with its path on every mount, and removes it. */
  async inDirectory(name: string, work: (dirs: readonly string[]) => Promise<void>): Promise<void> {
    const dirs = this.mounts.map((mount) => path.join(mount, name));
    await mkdir(path.join(this.cluster.mount, name));
    await work(dirs);
    await rm(path.join(this.cluster.mount, name), { recursive: true });
  }

  async remove(): Promise<void> {
    for (const other of this.#others) {
      // A failed case may have left a file open there.
      if (ringfs('umount', other).status !== 0) ringfs('umount', '--lazy', other);
      rmSync(other, { recursive: true, force: true });
    }
    await this.cluster.remove();
  }
}
