import os from 'node:os';
import path from 'node:path';

/** The log of a mount in the background, unless an option names another. */
export function defaultMountLog(mountPoint: string): string {
  const state = process.getuid?.() === 0 ? '/var/log' : path.join(os.homedir(), '.local', 'state', 'ringfs');
  return path.join(state, `ringfs-mount${mountPoint.replaceAll('/', '-')}.log`);
}
