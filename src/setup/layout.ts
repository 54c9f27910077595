import path from 'node:path';
import { isWithin } from '../base/is-within.ts';
import { configDirectory } from '../io/os/config-directory.ts';

/** Where the setup of a machine puts things. */

export const DEFAULT_PORT = 7400;
export const DEFAULT_SERVER_DATA = '/var/lib/ringfs';
/** Each archive is copied to a folder below this one. */
export const PROGRAMS = '/opt/ringfs';
/** The only pointer to the folder of the program. Units and helpers go through it. */
export const COMMAND = '/usr/local/bin/ringfs';
/** Takes the place of COMMAND where /usr/local is read-only. Flatcar has /opt/bin in its PATH. */
export const SPARE_COMMAND = '/opt/bin/ringfs';
/** The units in packaging/systemd name this path. */
export const PACKAGE_COMMAND = '/usr/bin/ringfs';
export const PACKAGE_FOLDER = '/usr/lib/ringfs';
export const UNITS = '/etc/systemd/system';
export const GENERATORS = '/etc/systemd/system-generators';
export const SERVER_UNIT = 'ringfs-server.service';
export const DATA_DROP_IN = `${UNITS}/${SERVER_UNIT}.d/ringfs-data.conf`;

/** An absolute path as a part of the name of a unit, see systemd.unit(5). */
export const escapedPath = (file: string): string =>
  Buffer.from(file.slice(1))
    .toString('latin1')
    .replaceAll(/^\.|[^\w:./]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
    .replaceAll('/', '-') || '-';

export const diskDropInOf = (disk: string): string =>
  `${UNITS}/${SERVER_UNIT}.d/ringfs-disk-${escapedPath(disk)}.conf`;

/** fstab(5) has the first type. For a remount or a bind mount, that of the mount table counts. */
export const HELPERS = ['ringfs', 'fuse.ringfs', 'fuseblk.ringfs'].flatMap((type) =>
  ['mount', 'umount'].map((helper) => `/sbin/${helper}.${type}`),
);

export const configPath = (name: string): string => path.join(configDirectory(), name);
export const serverFile = (): string => configPath('server.yaml');

/** Of the mount service. The functions below take another instance for a further directory. */
export const MAIN_INSTANCE = 'main';
export const recordFile = (instance?: string): string =>
  configPath(instance === undefined ? 'machine.json' : `mount/${instance}.json`);
export const mountFile = (instance: string = MAIN_INSTANCE): string => configPath(`mount/${instance}.conf`);
export const keyFileOf = (role: 'server' | 'client', instance?: string): string =>
  configPath(
    instance === undefined ? `${role === 'client' ? 'client' : 'cluster'}.key` : `mount/${instance}.key`,
  );

/** The unit that reads a file such as /etc/ringfs/mount/main.conf. */
export const mountUnitOf = (file: string): string => `ringfs-mount@${path.basename(file, '.conf')}.service`;

/** ProtectHome and PrivateTmp hide these from a server, and a reboot empties /run and /dev/shm. */
export const hiddenFolderOf = (file: string): string | undefined =>
  ['/home', '/root', '/run', '/tmp', '/var/tmp', '/dev'].find((folder) => isWithin(file, folder));
