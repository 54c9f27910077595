import { withFiles } from '../../../admin/file-session.ts';
import type { MkdirFlags } from '../../definitions/files.ts';
import { forEachPath } from './paths.ts';

export async function runMkdir(paths: readonly string[], flags: MkdirFlags): Promise<void> {
  const { parents = false, mode } = flags;
  await withFiles(flags, async ({ files }) => {
    await forEachPath(paths, (path) =>
      files.mkdir(path, { parents, ...(mode === undefined ? {} : { mode }) }),
    );
  });
}
