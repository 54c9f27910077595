import { FsError } from '../src/base/errno.ts';
import { aclKindOf } from '../src/core/namespace/posix-acl.ts';

const SYSTEM = Buffer.from('system.');
const TRUSTED = Buffer.from('trusted.');

function startsWith(name: Uint8Array, prefix: Buffer): boolean {
  for (let at = 0; at < prefix.length; at++) if (name[at] !== prefix[at]) return false;
  return true;
}

/**
 * Throws FsError EOPNOTSUPP for a `system.` attribute that this mount does not support. It supports
 * only POSIX access lists, and only if the kernel enforces them. Otherwise cp(1) would believe that
 * it had copied the permissions.
 */
export function checkSystemXattr(name: Uint8Array, accessLists: boolean): void {
  if (!startsWith(name, SYSTEM)) return;
  if (!accessLists || aclKindOf(name) === undefined) throw new FsError('EOPNOTSUPP');
}

/**
 * The names that listxattr(2) shows. It hides attributes that getxattr(2) would refuse, because
 * cp(1) and rsync(1) treat those as errors. Only privileged users see `trusted.` (xattr(7)).
 */
export function listedXattrs(
  names: readonly Uint8Array[],
  { accessLists, privileged }: { readonly accessLists: boolean; readonly privileged: boolean },
): readonly Uint8Array[] {
  return names.filter((name) => {
    if (startsWith(name, TRUSTED)) return privileged;
    return accessLists || !startsWith(name, SYSTEM);
  });
}
