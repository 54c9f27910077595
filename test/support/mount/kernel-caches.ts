import { AppendedPages } from '../../../mount/devfuse/appended-pages.ts';
import type { DispatcherComponents } from '../../../mount/devfuse/dispatcher.ts';
import { KernelInodes } from '../../../mount/devfuse/kernel-inodes.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';

/** The caches of a dispatcher. `notify` stands for the kernel, and gets their notices. */
export function kernelCaches(
  notify: (notice: Buffer) => Promise<void> = () => Promise.resolve(),
): DispatcherComponents['caches'] {
  const channel = { notify: (notice: Uint8Array) => notify(Buffer.from(notice)) };
  const components = { channel, timers: new SystemTimers() };
  return { pages: new AppendedPages(components), inodes: new KernelInodes(components) };
}
