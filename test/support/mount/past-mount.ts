import { concatBytes } from '../../../src/base/bytes.ts';
import { asFsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { isSymlink } from '../../../src/base/posix.ts';
import { PastFiles } from '../../../src/client/vfs/past/past-files.ts';
import { withPast } from '../../../src/client/vfs/past/with-past.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { FileSystem, OpContext } from '../../../src/ports/file-system.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import type { HistorySite } from '../meta/history-site.ts';
import * as op from '../namespace/namespace-ops.ts';

export const errnoOf = (error: unknown): string => asFsError(error).code;

/** A mount with `.snapshots`, without the checks of a kernel. Callers have no further groups. */
export function pastMountOf(site: HistorySite): FileSystem {
  const { timers, logger } = site.cluster;
  const serve = (meta: MetaService): Vfs => new Vfs({ meta, blocks: site.blocks, timers, logger });
  const present = serve(site.user);
  const past = new PastFiles(
    {
      present,
      snapshots: site.user.snapshots,
      serve,
      clock: timers,
      stamp: () => site.user.stamp,
      isMakingName: async () => false,
      userOf: (caller) => ({ ...caller, groups: () => [] }),
      workingDirectories: () => Promise.resolve([]),
    },
    { firstSlot: 7, hidesPrivileges: () => false },
  );
  return withPast(present, past, op.bytes('.snapshots'));
}

export async function inodeAt(fs: FileSystem, ctx: OpContext, path: string): Promise<Ino> {
  let ino = ROOT_INO;
  for (const name of path.split('/').slice(1)) ino = (await fs.lookup(ctx, ino, op.bytes(name))).ino as Ino;
  return ino;
}

/** The text of a file, or the target of a link. */
export async function textAt(fs: FileSystem, ctx: OpContext, path: string): Promise<string> {
  const ino = await inodeAt(fs, ctx, path);
  if (isSymlink(await fs.getattr(ctx, ino))) return op.text(await fs.readlink(ctx, ino));
  const { handle } = await fs.open(ctx, ino, 0);
  return op.text(concatBytes(await fs.read(ctx, ino, handle, 0, 100)));
}
