import { mkdir, rmdir } from 'node:fs/promises';
import {
  detachTopmost,
  findMount,
  isRingfs,
  type MountEntry,
  readMounts,
  rootOf,
  runCommand,
} from '../../../mount/mount-point.ts';
import { Semaphore } from '../../base/async.ts';
import { digest } from '../layout.ts';
import { VolumeError } from '../volume-error.ts';
import type { NodeMount, Source } from './node-mount.ts';

export interface BindFlags {
  readonly ro: boolean;
  readonly noexec: boolean;
  /** No other target on this node may have the volume. */
  readonly isExclusive: boolean;
}

/** Each bind runs mount(8), and a node may start hundreds of pods at once. */
const BINDS_AT_ONCE = 4;
const BIND_MS_MAX = 30_000;

const isOf = (entry: MountEntry, { device, root }: Source): boolean =>
  entry.device === device && rootOf(entry) === root;

const shows = (entry: MountEntry | undefined, source: Source, { ro, noexec }: BindFlags): boolean =>
  entry !== undefined &&
  isOf(entry, source) &&
  entry.flags.includes('ro') === ro &&
  entry.flags.includes('noexec') === noexec;

/**
 * Shows volumes at the paths that the kubelet names. The mount table is the only state. Nothing
 * here deletes a file, or looks into a target. The methods throw VolumeError.
 */
export class BindMounts {
  readonly #mount: NodeMount;
  readonly #binds = new Semaphore(BINDS_AT_ONCE);

  constructor(mount: NodeMount) {
    this.#mount = mount;
  }

  /**
   * A bind mount gets its flags in a second step, which does not propagate to other namespaces. So
   * it is prepared and checked here. The target then gets a copy with all flags in one step.
   */
  #draftOf(target: string): string {
    return `${this.#mount.mountPoint}.${digest(target, 16)}`;
  }

  async publish(source: Source, target: string, flags: BindFlags): Promise<void> {
    const draft = this.#draftOf(target);
    await this.#binds.run(async () => {
      await clear(draft);
      const old = await findMount(target);
      if (shows(old, source, flags)) return;
      if (old?.device === source.device) {
        throw new VolumeError(
          'ALREADY_EXISTS',
          `${target} has another volume, or other flags`,
          'delete the pod',
        );
      }
      if (flags.isExclusive) await this.#refuseIfPublished(source);
      // A bind mount of an earlier mount is dead.
      await clear(target);
      const options = ['bind,nosuid,nodev', flags.ro ? 'ro' : 'rw', flags.noexec ? 'noexec' : 'exec'];
      const isRight = (entry: MountEntry | undefined): boolean => shows(entry, source, flags);
      try {
        await bind(source.directory, draft, options.join(','), isRight);
        await bind(draft, target, 'bind', isRight);
      } finally {
        await clear(draft);
      }
    });
  }

  async #refuseIfPublished(source: Source): Promise<void> {
    const other = (await readMounts()).find(
      (entry) => isOf(entry, source) && entry.mountPoint !== this.#mount.mountPoint,
    );
    if (other === undefined) return;
    const problem = `the volume is for one pod, and is in use at ${other.mountPoint}`;
    throw new VolumeError('FAILED_PRECONDITION', problem, 'stop that pod, or use ReadWriteMany');
  }

  async unpublish(target: string): Promise<void> {
    const bound = await findMount(target);
    if (bound !== undefined) await this.#mount.storeVolume(bound);
    await this.#binds.run(async () => {
      await clear(this.#draftOf(target));
      await clear(target);
    });
  }
}

async function bind(
  from: string,
  to: string,
  options: string,
  isRight: (entry: MountEntry | undefined) => boolean,
): Promise<void> {
  await mkdir(to, { mode: 0 });
  const { output } = await runCommand('mount', ['-n', '-i', '-c', '-o', options, from, to], {
    timeoutMs: BIND_MS_MAX,
  });
  const entry = await findMount(to);
  if (isRight(entry)) return;
  if (entry !== undefined) await detachTopmost(to);
  await clear(to);
  const reason = output || 'the mount table shows another directory';
  throw new VolumeError(
    'UNAVAILABLE',
    `cannot bind ${from}: ${reason}`,
    "check that the driver's pods run, and are privileged",
  );
}

/** Detaches all RingFS mounts at a path, and removes the directory if it is empty. */
async function clear(directory: string): Promise<void> {
  for (let entry = await findMount(directory); entry !== undefined; entry = await findMount(directory)) {
    if (!isRingfs(entry)) {
      throw new VolumeError(
        'FAILED_PRECONDITION',
        `${directory} has a mount of ${entry.fsType}`,
        'unmount it',
      );
    }
    await detachTopmost(directory);
  }
  await rmdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return;
    if (error.code !== 'ENOTEMPTY' && error.code !== 'ENOTDIR') throw error;
    throw new VolumeError(
      'FAILED_PRECONDITION',
      `${directory} has files on the node's own disk`,
      'move them away',
    );
  });
}
