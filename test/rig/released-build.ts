import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { sh } from './commands.ts';

/** The commit of the release that works beside this one: RingFS 0.4.0. */
export type Released = '9e3f7e73';

/** Builds a release in `folder` from the history of `clone`, with the packages that it had. */
export async function buildReleased(clone: string, commit: Released, folder: string): Promise<void> {
  if (existsSync(folder)) return;
  mkdirSync(folder);
  const archive = path.join(folder, 'sources.tar');
  await sh('git', '-C', clone, 'archive', '-o', archive, commit);
  await sh('tar', '-xf', archive, '-C', folder);
  await sh('sh', path.join(folder, 'scripts/setup.sh'));
}
