import { type FileFlags, withFiles } from '../../../admin/file-session.ts';
import { write } from '../../../text/output.ts';
import { forEachPath } from './paths.ts';

export async function runCat(paths: readonly string[], flags: FileFlags): Promise<void> {
  await withFiles(flags, async ({ files }) => {
    await forEachPath(paths, async (path) => {
      for await (const piece of files.read(path)) await write(piece);
    });
  });
}
