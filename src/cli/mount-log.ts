import path from 'node:path';
import { userStateFolder } from '../io/os/state-folder.ts';

/** The log of a mount in the background, unless an option names another. */
export function defaultMountLog(mountPoint: string): string {
  const state = process.getuid?.() === 0 ? '/var/log' : userStateFolder();
  return path.join(state, `ringfs-mount${mountPoint.replaceAll('/', '-')}.log`);
}
