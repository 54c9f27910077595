import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Stamp } from '../../gen/ringfs/v1/rows.ts';

/**
 * A copy of an inode with this stamp. One literal gives all copies one shape. A spread that adds
 * fields makes many shapes, and every function that reads an inode is then slower.
 */
export function withStamp(attr: Attr, { born, kept, noted, notedAttributes }: Stamp): Attr & Required<Stamp> {
  return {
    ino: attr.ino,
    mode: attr.mode,
    nlink: attr.nlink,
    uid: attr.uid,
    gid: attr.gid,
    rdev: attr.rdev,
    size: attr.size,
    allocatedBytes: attr.allocatedBytes,
    atimeSec: attr.atimeSec,
    atimeNsec: attr.atimeNsec,
    mtimeSec: attr.mtimeSec,
    mtimeNsec: attr.mtimeNsec,
    ctimeSec: attr.ctimeSec,
    ctimeNsec: attr.ctimeNsec,
    btimeSec: attr.btimeSec,
    btimeNsec: attr.btimeNsec,
    version: attr.version,
    dataVersion: attr.dataVersion,
    parent: attr.parent,
    symlinkTarget: attr.symlinkTarget,
    hasXattrs: attr.hasXattrs,
    hasAccessAcl: attr.hasAccessAcl,
    hasDefaultAcl: attr.hasDefaultAcl,
    names: attr.names,
    reserved: attr.reserved,
    born,
    kept,
    noted,
    notedAttributes,
  } satisfies Required<Attr & Stamp>;
}
