import { readFile } from 'node:fs/promises';

/**
 * False if the process certainly has no shared map of an inode with this number (proc_pid_maps(5)).
 * The read must not block the event loop. It waits for the lock of the address space, which another
 * thread of the process may hold while it waits for the mount.
 */
export async function mayShareMap(pid: number, ino: number): Promise<boolean> {
  const maps = await readFile(`/proc/${pid}/maps`, 'latin1').catch(() => '');
  return maps === '' || new RegExp(`^\\S+ ...s \\S+ \\S+ ${ino} `, 'm').test(maps);
}
