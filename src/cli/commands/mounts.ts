import path from 'node:path';
import { type UmountFlags, unmount } from '../../daemon/mount/unmount.ts';

export async function runUmount(dir: string, flags: UmountFlags): Promise<void> {
  const absolute = path.resolve(dir);
  await unmount(dir, flags);
  process.stdout.write(
    flags.json === true ? `${JSON.stringify({ unmounted: absolute })}\n` : `unmounted ${absolute}\n`,
  );
}
