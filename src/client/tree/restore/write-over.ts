/**
 * A user cannot give a file away, so her copy would take a colleague's file from its owner. Her
 * restore over such a file is a save instead. The file gets only the old content, and keeps its
 * inode with all rights and links. Its present content goes into a copy of hers.
 */

import { toBinary } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { isRegular, S_ISVTX } from '../../../base/posix.ts';
import { isOfContent } from '../../../core/access/copied-mode.ts';
import { R_OK, W_OK } from '../../../core/access/permission.ts';
import { knownLevel, LEVEL } from '../../../core/namespace/level.ts';
import { isContentRecord } from '../../../core/namespace/paths/content-record.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../../ports/file-system.ts';
import { PreconditionFailed } from '../../../ports/meta-service.ts';
import { FileChanged } from '../../../ports/whole-files.ts';
import * as op from '../../vfs/op.ts';
import { TreeBuilder } from '../builder.ts';
import { type NamedValue, xattrsOf } from '../inode-rows.ts';
import type { Staging, StagingName } from '../staging.ts';
import { needsRoot, ownCopyOf } from './own-copy.ts';
import type { Person } from './own-rights.ts';
import type { CopyComponents } from './past-copy.ts';

/** A file that gets new content in place. */
export interface Overwritten extends Entry {
  readonly attr: Attr;
  /** The name of the copy of its present content. */
  readonly aside: Uint8Array;
}

/** The file of another user that `source` replaces. Undefined: the replacement is a rename. */
export async function fileToWriteOver(
  { present, ownRights, person, signal }: CopyComponents,
  source: Attr,
  { parent, name, aside }: Entry & { readonly aside?: Uint8Array | undefined },
  uid: number,
): Promise<Overwritten | undefined> {
  if (ownRights === undefined || uid === 0 || aside === undefined || !isRegular(source)) return undefined;
  if (person !== undefined && knownLevel(present.stamp) < LEVEL.wholeContent) return undefined;
  const attr = await present.lookup(parent, name, signal);
  if (attr === undefined || !isRegular(attr) || attr.uid === uid) return undefined;
  // The sticky bit refuses the rename. A restore gains no right by being a save.
  const directory = await present.getattr(parent, signal);
  if ((directory.mode & S_ISVTX) !== 0 && directory.uid !== uid) return undefined;
  const mayWrite = await ownRights.permits({ tree: present, attr }, R_OK | W_OK);
  return mayWrite ? { parent, name, aside, attr } : undefined;
}

const copyWhole = ({ ino: source, size: length }: Attr, ino: number): Op =>
  op.copyRange({ ino, source, offset: 0, sourceOffset: 0, length, whole: true, clearSuidSgid: true });

const describesContent = ({ name }: NamedValue): boolean => isOfContent(toBinary(name));

/** Moves the content of the finished `copy` into `file`, in one commit. Throws FileChanged. */
export async function writeOver(
  { present, signal }: CopyComponents,
  person: Person,
  staging: Staging,
  copy: Attr,
  { parent, name, aside, attr }: Overwritten,
  { uid, login }: StagingName,
): Promise<void> {
  const xattrs = await person.xattrsOf({ tree: present, attr }, signal);
  const own = ownCopyOf(person.user, { ...attr, size: 0 }, xattrs);
  const builder = new TreeBuilder(staging.queue, undefined);
  const directory = await staging.directory();
  const kept = await builder.make(own.attr, directory, aside);
  await builder.finish(kept, own.xattrs);
  await staging.queue.flush();
  await present.durable();
  const ino = attr.ino as Ino;
  const outdated = (await xattrsOf(present, attr, signal)).filter(describesContent);
  // A content record names an inode and its version, so it is valid for no other file.
  const restored = (await xattrsOf(present, copy, signal)).filter(
    (each) => describesContent(each) && !isContentRecord(each.name) && !needsRoot(each.name),
  );
  const ops = [
    copyWhole(attr, kept.inode.ino),
    copyWhole(copy, ino),
    // Otherwise a quota would count the content twice, until the unlinked copy is collected.
    op.setAttr({ ino: copy.ino, size: 0, clearSuidSgid: false }),
    ...outdated.map((each) => op.removeXattr(ino, each.name)),
    ...restored.map((each) => op.setXattr({ ino, ...each, flags: 0, clearSgid: false })),
    op.unlink(directory.ino, name),
    staging.moveOut(aside, parent),
    ...staging.removal(),
  ];
  const preconditions = [{ body: { $case: 'dentry', value: { parent, name, ino } } } as const];
  await present.commit(ops, { uid, login, preconditions }).catch((error: unknown) => {
    throw error instanceof PreconditionFailed ? new FileChanged({ cause: error }) : error;
  });
}
