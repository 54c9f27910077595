import { write } from '../../../text/output.ts';
import { type FileFlags, forEachPath, withFiles } from './session.ts';

export async function runCat(paths: readonly string[], flags: FileFlags): Promise<void> {
  await withFiles(flags, async ({ files }) => {
    await forEachPath(paths, async (path) => {
      for await (const piece of files.read(path)) await write(piece);
    });
  });
}
