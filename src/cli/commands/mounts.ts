import path from 'node:path';
import { warmUp } from '../../admin/warmup.ts';
import { type UmountFlags, unmount } from '../../daemon/mount/unmount.ts';
import { formatBytes, numbered } from '../../text/output.ts';
import { ProgressBar } from '../../text/progress-bar.ts';
import { warn } from '../../text/terminal-text.ts';
import type { WarmupFlags } from '../definitions/mount.ts';

export async function runUmount(dir: string, flags: UmountFlags): Promise<void> {
  const absolute = path.resolve(dir);
  await unmount(dir, flags);
  process.stdout.write(
    flags.json === true ? `${JSON.stringify({ unmounted: absolute })}\n` : `unmounted ${absolute}\n`,
  );
}

export async function runWarmup(paths: readonly string[], flags: WarmupFlags): Promise<void> {
  const { cache, files, total } = await warmUp(paths, new ProgressBar(flags));
  process.stdout.write(
    `${numbered(files, 'file')} with ${formatBytes(total)} ${files === 1 ? 'was' : 'were'} read into ${cache.directory}\n`,
  );
  if (total > cache.bytesMax) {
    warn(`the cache holds only ${formatBytes(cache.bytesMax)}: see -o cache-size`);
  }
}
