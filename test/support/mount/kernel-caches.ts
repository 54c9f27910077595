import type { Channel } from '../../../mount/devfuse/channel.ts';
import { kernelCaches as cachesOf, type KernelCaches } from '../../../mount/devfuse/kernel-caches.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { MemoryFileSystem } from './memory-file-system.ts';

/** In a mount, the device keeps the process alive while it waits for a timer. */
class AwaitedTimers extends SystemTimers {
  override after(delayMs: number, callback: () => void) {
    const timer = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(timer) };
  }
}

/** The caches of a dispatcher, without other mounts. `notify` and `reply` get their notices. */
export function kernelCaches(
  notify: (notice: Buffer) => Promise<void> = () => Promise.resolve(),
  reply: Channel['reply'] = () => 'delivered',
): KernelCaches {
  const channel = { notify: (notice: Uint8Array) => notify(Buffer.from(notice)), reply, ended: false };
  const timers = new AwaitedTimers();
  return cachesOf({
    channel,
    timers,
    fileSystem: new MemoryFileSystem({ clock: timers }),
    progress: () => undefined,
  });
}
