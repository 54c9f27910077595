import type { Ino } from '../base/ids.ts';
import { isRegular, isSymlink } from '../base/posix.ts';
import { inParts } from '../client/tree/builder.ts';
import { layoutDifferences, type Version, xattrDifferences } from '../client/tree/differences.ts';
import * as op from '../client/vfs/op.ts';
import { endOf } from '../core/namespace/extents.ts';
import { isContentRecord, recordOfCopy } from '../core/namespace/paths/content-record.ts';
import type { Attr, Op } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { BlockCopier } from './block-copier.ts';
import type { Committer } from './committer.ts';
import type { Damage } from './damage.ts';
import { EXTENTS_PER_OP } from './limits.ts';

export interface InodeWriterComponents {
  /** One moment of the source. */
  readonly source: MetaService;
  readonly target: MetaService;
  readonly committer: Committer;
  readonly blocks: BlockCopier;
  readonly damage: Damage;
  readonly signal: AbortSignal;
}

/** The fields that both sides must agree on. Linking changes ctime, so that is not among them. */
export const COMPARED = ['mode', 'uid', 'gid', 'size', 'mtimeSec', 'mtimeNsec'] as const;

const KEEPS_MODE = { clearSuidSgid: false } as const;

export function setAttributes(attr: Attr): Op {
  return op.setAttr({
    ...KEEPS_MODE,
    ino: attr.ino,
    mode: isSymlink(attr) ? undefined : attr.mode & 0o7777,
    uid: attr.uid,
    gid: attr.gid,
    atime: { sec: attr.atimeSec, nsec: attr.atimeNsec },
    mtime: { sec: attr.mtimeSec, nsec: attr.mtimeNsec },
    ctime: { sec: attr.ctimeSec, nsec: attr.ctimeNsec },
  });
}

/**
 * Gives an inode of the standby the content and the attributes that it has at the source. Its
 * earlier operations must be applied. Resolves with whether it has changed.
 */
export async function writeInode(
  c: InodeWriterComponents,
  attr: Attr,
  withContent: boolean,
): Promise<boolean> {
  const { committer, signal } = c;
  const { ino } = attr;
  const source = { tree: c.source, attr };
  const target = { tree: c.target, attr: await c.target.getattr(ino as Ino, signal) };
  const [xattrs, isWritten] = await Promise.all([
    xattrDifferences(source, target, signal),
    withContent && isRegular(attr) ? writeContent(c, source, target) : Promise.resolve(false),
  ]);
  const fields = [...COMPARED, 'ctimeSec', 'ctimeNsec'] as const;
  if (!isWritten && xattrs.length === 0 && fields.every((field) => attr[field] === target.attr[field])) {
    return false;
  }
  for (const { name, value } of xattrs) {
    committer.add(
      value === undefined
        ? op.removeXattr(ino, name)
        : op.setXattr({ ino, name, value, flags: 0, clearSgid: false }),
    );
  }
  await keepEtag(c, attr);
  committer.add(setAttributes(attr));
  await committer.settled();
  return true;
}

/** The record of an S3 object names its data version, which is another one on the standby. */
async function keepEtag(
  { source, target, committer, signal }: InodeWriterComponents,
  attr: Attr,
): Promise<void> {
  const ino = attr.ino as Ino;
  const name = attr.hasXattrs ? (await source.listxattr(ino, signal)).find(isContentRecord) : undefined;
  if (name === undefined) return;
  await committer.settled();
  const value = recordOfCopy(
    await source.getxattr(ino, name, signal),
    attr,
    await target.getattr(ino, signal),
  );
  committer.add(op.setXattr({ ino, name, value, flags: 0, clearSgid: false }));
}

async function writeContent(
  { target: tree, committer, damage, signal }: InodeWriterComponents,
  source: Version,
  found: Version,
): Promise<boolean> {
  const { ino, size } = source.attr;
  const resize = op.setAttr({ ...KEEPS_MODE, ino, size });
  let { attr } = found;
  let isWritten = attr.size !== size;
  if (attr.size > size) {
    committer.add(resize);
    await committer.settled();
    attr = await tree.getattr(ino as Ino, signal);
  }
  let end = attr.size;
  for await (const { from, to, wanted, found: old } of layoutDifferences(source, { tree, attr }, signal)) {
    // Old and new extents together could be more than a chunk may have.
    const hole = { ...KEEPS_MODE, ino, offset: from, length: to - from, punch: true, keepSize: true };
    if (old.length > 0) committer.add(op.fallocate(hole));
    for (const extents of inParts(wanted, EXTENTS_PER_OP)) {
      await damage.prepare(source.attr, extents);
      committer.add(op.writeExtents({ ...KEEPS_MODE, ino, extents, keepSize: false, keepTimes: false }));
      end = Math.max(end, endOf(extents.at(-1)!));
    }
    isWritten = true;
    if (to < size) await committer.settled();
  }
  if (end < size) committer.add(resize);
  return isWritten;
}
