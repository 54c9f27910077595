import { asFsError } from '../../../base/errno.ts';
import { numbered } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { checkRelativePaths } from './relative-paths.ts';
import { type FileFlags, forEachPath, withFiles } from './session.ts';

export interface RmFlags extends FileFlags {
  readonly recursive?: boolean;
  readonly force?: boolean;
}

export async function runRm(paths: readonly string[], flags: RmFlags): Promise<void> {
  await checkRelativePaths(paths);
  const recursive = flags.recursive === true;
  const bar = new ProgressBar({ quiet: false, lines: false, delayMs: PROGRESS_DELAY_MS });
  await withFiles(flags, async ({ files }) => {
    await forEachPath(paths, async (path) => {
      const onProgress = (removed: number): void =>
        bar.show(0, 0, `${path}: ${numbered(removed, 'entry', 'entries')} removed`);
      try {
        await files.remove(path, { recursive, onProgress });
      } catch (thrown) {
        if (flags.force !== true || asFsError(thrown).code !== 'ENOENT') throw thrown;
      } finally {
        bar.end();
      }
    });
  });
}
