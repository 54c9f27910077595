import { signalAll } from '../../admin/discovery/processes.ts';
import { CliError } from '../../text/cli-error.ts';
import { linkToMount, type MountLink, notStored } from '../mount/mount-link.ts';

interface MountProcess {
  readonly pid: number;
  readonly mountPoint: string;
}

/** The data of the mounts that `ringfs down` is about to stop. */
export class StoppingMounts {
  readonly #mounts: readonly (MountProcess & { readonly link: MountLink })[];
  readonly #force: boolean;
  #loss: CliError | undefined;

  private constructor(mounts: readonly (MountProcess & { readonly link: MountLink })[], force: boolean) {
    this.#mounts = mounts;
    this.#force = force;
  }

  static async of(
    processes: readonly { readonly pid: number; readonly mountPoint: string | undefined }[],
    force: boolean,
  ): Promise<StoppingMounts> {
    const mounts = processes.filter((each): each is MountProcess => each.mountPoint !== undefined);
    const linked = mounts.map(async (mount) => ({ ...mount, link: await linkToMount(mount.mountPoint) }));
    return new StoppingMounts(await Promise.all(linked), force);
  }

  /**
   * Call before a step that may kill a mount or a server. Throws CliError if it would lose data.
   */
  async store(): Promise<void> {
    for (const { link, mountPoint } of this.#mounts) {
      const report = await link.ask(this.#force ? 'give-up' : 'store');
      if (report.state === 'pending') {
        throw new CliError(
          `the cluster keeps running, because the data of ${mountPoint} cannot be stored: ${report.reason}`,
          'check it with ringfs status and try again, or give up unsent writes with --force',
        );
      }
      if (report.state !== 'lost' || this.#loss !== undefined) continue;
      this.#loss = notStored(report, mountPoint);
      // The worker may hang, and its supervisor would wait for it.
      const pids = this.#mounts.filter((each) => each.mountPoint === mountPoint).map(({ pid }) => pid);
      if (this.#force) signalAll(pids, 'SIGKILL');
    }
  }

  /** Call after everything has stopped. Throws CliError if data was lost. */
  async finish(): Promise<void> {
    for (const { link, mountPoint } of this.#mounts) {
      const report = await link.ask('store');
      link.close();
      if (report.state !== 'stored') this.#loss ??= notStored(report, mountPoint);
    }
    if (this.#loss !== undefined) throw this.#loss;
  }
}
