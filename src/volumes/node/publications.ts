/** What the mount's pod and the plugin's pod know of each other's work. */
import { closeSync, openSync } from 'node:fs';
import { loadDescriptorCalls } from '../../../mount/descriptor-calls.ts';
import { findMount, otherMountsOf } from '../../../mount/mount-point.ts';

/** Whether a pod has a volume from the mount, or is getting one. */
export async function hasPublications(mountPoint: string): Promise<boolean> {
  const own = await findMount(mountPoint);
  return own !== undefined && (await otherMountsOf(own)).length > 0;
}

/**
 * The plugin has the shared lock while it publishes a volume. The runner has the exclusive one
 * while it mounts anew. Undefined if the other kind is taken.
 */
export async function tryLockMount(
  mountPoint: string,
  kind: 'shared' | 'exclusive',
): Promise<Disposable | undefined> {
  const { tryLock } = await loadDescriptorCalls();
  const fd = openSync(`${mountPoint}-lock`, 'a', 0o600);
  if (tryLock(fd, kind)) return { [Symbol.dispose]: () => closeSync(fd) };
  closeSync(fd);
  return undefined;
}
