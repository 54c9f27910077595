import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { sh } from './commands.ts';

/** The commits of the releases that work beside this one: RingFS 0.1.0 to 0.4.0. */
export type Released = 'd28b2845' | 'a24003d2' | '1140d1bb' | '9e3f7e73';

/**
 * Builds a release in `folder` from the history of `clone`, with the packages of `clone`.
 */
export async function buildReleased(clone: string, commit: Released, folder: string): Promise<void> {
  if (existsSync(folder)) return;
  mkdirSync(folder);
  const archive = path.join(folder, 'sources.tar');
  await sh('git', '-C', clone, 'archive', '-o', archive, commit);
  await sh('tar', '-xf', archive, '-C', folder);
  symlinkSync(path.join(clone, 'node_modules'), path.join(folder, 'node_modules'));
  await sh('env', '-C', folder, process.execPath, 'scripts/bundle.mjs');
}
