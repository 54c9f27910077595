import path from 'node:path';
import { NAME_BYTES_MAX } from '../../../base/limits.ts';
import { crc32 } from '../../../content/checksum.ts';
import { userStateFolder } from '../../../io/os/state-folder.ts';
import { futureDirectories, homeOutside } from '../own-mount.ts';

/** The name of a log keeps so many characters of a long mount point. Each has up to 4 bytes. */
const TAIL_LENGTH = 50;

/** The log of a mount in the background, unless an option names another. */
export function defaultMountLog(mountPoint: string): string {
  const home = homeOutside(futureDirectories(mountPoint));
  const state = process.getuid?.() === 0 ? '/var/log' : userStateFolder(home);
  const flat = mountPoint.replaceAll('/', '-');
  const name = `ringfs-mount${flat}.log`;
  if (Buffer.byteLength(name) <= NAME_BYTES_MAX) return path.join(state, name);
  const tail = [...flat].slice(-TAIL_LENGTH).join('');
  return path.join(state, `ringfs-mount-${crc32(Buffer.from(mountPoint)).toString(16)}-${tail}.log`);
}
