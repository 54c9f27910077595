import { type FileFlags, forEachPath, withFiles } from './session.ts';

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
