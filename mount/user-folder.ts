import { resolve } from 'node:path';

/** The user of this process. */
export const ownUid = (): number => process.getuid?.() ?? 0;

/** Mounts and commands find each other only if they have the same RINGFS_RUN_DIR. */
const runDirectory = (usual: string): string => process.env['RINGFS_RUN_DIR'] || usual;

/** Where the mounts of root have their records and sockets. */
export const rootFolder = (): string => resolve(runDirectory('/run'), 'ringfs');

/**
 * Where the mounts of an ordinary user have what those of root have in /run/ringfs. Not /run/user:
 * it may be missing, and it is removed at logout while the mount stays.
 */
export const userFolder = (uid: number): string => resolve(runDirectory('/tmp'), `ringfs-${uid}`);
