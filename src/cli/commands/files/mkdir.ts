import { type FileFlags, withFiles } from '../../../admin/file-session.ts';
import { forEachPath } from './paths.ts';

export interface MkdirFlags extends FileFlags {
  readonly parents?: boolean;
  readonly mode?: number;
}

export async function runMkdir(paths: readonly string[], flags: MkdirFlags): Promise<void> {
  const { parents = false, mode } = flags;
  await withFiles(flags, async ({ files }) => {
    await forEachPath(paths, (path) =>
      files.mkdir(path, { parents, ...(mode === undefined ? {} : { mode }) }),
    );
  });
}
