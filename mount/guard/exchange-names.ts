/**
 * A program that exchanges the names of two mount points: exchange-names.js FOLDER NAME NAME TIMES.
 *
 * Linux renames a directory with its mounts, unless it is a mount point in the namespace of the
 * caller (mount_namespaces(7)). This program is started in a mount namespace of its own, and
 * empties that first. The usual permissions of rename(2) apply.
 */
import { openSync } from 'node:fs';
import { ownFunction } from '../../src/io/os/own-functions.ts';

const MNT_DETACH = 2;
const RENAME_EXCHANGE = 2;

function systemCall(name: string, ...types: string[]): (...values: unknown[]) => void {
  const call = ownFunction(name, 'int', () => types);
  return (...values) => {
    if (call?.(...values) !== 0) throw new Error(`${name}(2) failed`);
  };
}

// No package can be loaded after the files are gone.
const mount = systemCall('mount', 'str', 'str', 'str', 'ulong', 'str');
const pivotRoot = systemCall('pivot_root', 'str', 'str');
const umount = systemCall('umount2', 'str', 'int');
const rename = systemCall('renameat2', 'int', 'str', 'int', 'str', 'uint');

const [folder = '', first, second, times] = process.argv.slice(2);
const fd = openSync(folder, 'r');
mount('empty', folder, 'tmpfs', 0, '');
process.chdir(folder);
pivotRoot('.', '.');
umount('.', MNT_DETACH);
for (let i = 0; i < Number(times); i++) rename(fd, first, fd, second, RENAME_EXCHANGE);
