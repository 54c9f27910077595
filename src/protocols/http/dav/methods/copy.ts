import { randomUUID } from 'node:crypto';
import { FsError } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../../base/posix.ts';
import { type CopyEnds, copyTree } from '../../../../client/files/copy-tree.ts';
import { type FileType, fileTypeOf } from '../../../../client/files/file-info.ts';
import { makeDirectory } from '../../../../client/files/make-directory.ts';
import { newMode } from '../../../../client/files/new-mode.ts';
import type { OpenFile } from '../../../../client/files/open-file.ts';
import { type NewContent, replaceFile } from '../../../../client/files/replace-file.ts';
import { setXattrs, sourceModeOf, xattrsOf } from '../../../../client/files/traits.ts';
import type { Work } from '../../../../client/files/tree.ts';
import { listAll } from '../../../../client/vfs/listing.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../../../ports/file-system.ts';
import type { HttpReply } from '../../../../ports/http.ts';
import { GatewayError } from '../../errors.ts';
import { copyRange } from '../../parts.ts';
import { empty } from '../../replies.ts';
import type { Call } from '../call.ts';
import { checkOverwrite, destinationOf, discard, moveOver } from '../destination.ts';
import {
  DAV_COPIES_IN_FLIGHT_MAX,
  DAV_COPY_DEPTH_MAX,
  DAV_COPY_ENTRIES_MAX,
  DAV_LIST_ENTRIES,
} from '../limits.ts';
import { permit } from '../locks/permit.ts';
import {
  depthOf,
  type Existing,
  entryOf,
  existing,
  locate,
  locateTarget,
  type Resource,
} from '../resource.ts';
import { ownerAt, save } from '../save.ts';

/** COPY: the copy shares the blocks of its source, and gets its name when it is complete. */
export async function copy(call: Call): Promise<HttpReply> {
  const deep = depthOf(call, '0', 'infinity') === 'infinity';
  const source = existing(await locateTarget(call));
  if (!isRegular(source.attr) && !isDirectory(source.attr)) {
    throw new FsError('EOPNOTSUPP', 'only files and folders can be copied');
  }
  const destination = await destinationOf(call, source);
  using _slot = await call.context.place(
    isDirectory(source.attr) ? 'uploads' : 'small uploads',
    call.ctx.signal,
  );
  if (isRegular(source.attr) && (destination.attr === undefined || isRegular(destination.attr))) {
    const check = async (current: Resource): Promise<void> => {
      checkOverwrite(call, current);
      await permit(call, source, [{ resource: current, kind: 'write' }]);
    };
    await save(call, destination, { ...contentOf(call, source.attr), check });
  } else {
    await copyBeside(call, source, destination, deep);
  }
  return empty(destination.attr === undefined ? 201 : 204);
}

/** The `user.` attributes, with the dead properties. Those of S3 describe one object. */
const isCopied = (name: string): boolean => name.startsWith('user.') && !name.startsWith('user.s3.');

export function contentOf(work: Work, source: Attr): Pick<NewContent, 'content' | 'sourceMode' | 'prepare'> {
  const prepare = async (file: OpenFile): Promise<void> => {
    await copyRange(work, source, { start: 0, end: source.size }, { file, offset: 0 });
    for (const { name, value } of await xattrsOf(work, source, isCopied)) await file.setXattr(name, value);
  };
  return { content: [], sourceMode: sourceModeOf(work, source), prepare };
}

/** Builds the copy under a hidden name in the folder of the destination, and then renames it. */
async function copyBeside(call: Call, source: Existing, destination: Resource, deep: boolean): Promise<void> {
  const { tree, ctx } = call;
  await permit(call, source, [{ resource: destination, kind: 'remove' }]);
  if (deep && isDirectory(source.attr)) {
    const reply = await tree.meta.usage?.([source.attr.ino as Ino], false, ctx.signal);
    checkSize(reply?.usages[0]?.entries ?? 0, 0);
  }
  const hidden = { parent: entryOf(destination).parent, name: Buffer.from(`.ringfs-copy-${randomUUID()}`) };
  const work = { tree, ctx: { ...ctx, caller: await ownerAt(call, destination) } };
  try {
    await copyTree(endsOf(work, source.attr, hidden, deep), { filesAtOnce: DAV_COPIES_IN_FLIGHT_MAX });
    const current = await locate(call, destination.asked, false);
    checkOverwrite(call, current);
    await permit(call, source, [{ resource: current, kind: 'remove' }]);
    await moveOver(call, hidden, isDirectory(source.attr), current);
  } catch (thrown) {
    // The first error says more than that of the clean-up.
    await discard(call, hidden).catch(() => undefined);
    throw thrown;
  }
}

function checkSize(entries: number, depth: number): void {
  if (entries <= DAV_COPY_ENTRIES_MAX && depth <= DAV_COPY_DEPTH_MAX) return;
  const limits = `${DAV_COPY_ENTRIES_MAX} entries in ${DAV_COPY_DEPTH_MAX} levels`;
  throw new GatewayError('FORBIDDEN', `one COPY takes at most ${limits}`);
}

interface Copied {
  readonly type: FileType;
  readonly source: Attr;
  readonly to: Entry;
  /** The copy of a directory. */
  made?: Attr;
}

/** The copy of a directory is open to its owner until it is filled. */
const lentBits = ({ mode }: Attr): number => 0o700 & ~mode;

/** Symbolic links stay links. Devices, pipes and sockets are left out. */
function endsOf(work: Work, top: Attr, place: Entry, deep: boolean): CopyEnds<Copied> {
  const { tree, ctx } = work;
  const paging = { limit: DAV_LIST_ENTRIES, signal: ctx.signal };
  let entries = 0;
  async function* walk(source: Attr, to: Entry, depth: number): AsyncGenerator<Copied> {
    checkSize(entries++, depth);
    const entry: Copied = { type: fileTypeOf(source.mode), source, to };
    yield entry;
    if (entry.made === undefined || !deep) return;
    const parent = entry.made.ino as Ino;
    for await (const page of listAll(tree.meta, source.ino as Ino, paging)) {
      for (const { name, attr } of page) yield* walk(attr, { parent, name }, depth + 1);
    }
  }
  return {
    entries: () => walk(top, place, 0),
    async makeDirectory(entry) {
      const { source, to } = entry;
      const limit = await sourceModeOf(work, source)(to.parent);
      const { caller, mode } = newMode('directory', ctx.caller, undefined, limit | lentBits(source));
      entry.made = await makeDirectory({ ...ctx, caller }, tree, to, mode);
      await setXattrs(work, entry.made.ino as Ino, await xattrsOf(work, source, isCopied));
    },
    async finishDirectory({ source, made }) {
      const lent = lentBits(source);
      if (lent !== 0) await tree.files.setattr(ctx, made!.ino as Ino, { mode: made!.mode & 0o7777 & ~lent });
    },
    copyFile: ({ source, to }) =>
      replaceFile(tree, to, undefined, { ...contentOf(work, source), ...ctx }).then(() => true),
    async copyLink({ source, to }) {
      const { ino } = await tree.files.symlink(ctx, to.parent, to.name, source.symlinkTarget);
      tree.files.forget(ino as Ino, 1);
    },
  };
}
