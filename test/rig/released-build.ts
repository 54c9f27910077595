import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { sh } from './commands.ts';

/** The last release, RingFS 0.1.0. */
export const RELEASED_COMMIT = 'd28b2845';

/**
 * Builds the last release in `folder` from the history of `clone`, with the packages of `clone`.
 */
export async function buildReleased(clone: string, folder: string): Promise<void> {
  if (existsSync(folder)) return;
  mkdirSync(folder);
  const archive = path.join(folder, 'sources.tar');
  await sh('git', '-C', clone, 'archive', '-o', archive, RELEASED_COMMIT);
  await sh('tar', '-xf', archive, '-C', folder);
  symlinkSync(path.join(clone, 'node_modules'), path.join(folder, 'node_modules'));
  await sh('env', '-C', folder, process.execPath, 'scripts/bundle.mjs');
}
