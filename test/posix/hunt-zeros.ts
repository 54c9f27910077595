/**
 * Hunts for zeros in a file that another mount appends to. SEMANTICS.md says that they still occur
 * on a loaded machine. Exit status 1 if a reader has got some.
 *
 * usage: sh scripts/run.sh dist/test/posix/hunt-zeros.js [SECONDS]
 */
import { pythonOn } from './cross-mount-cases.ts';
import { MountedThrice } from './cross-mounts.ts';
import { FOLLOWED_BY_MANY } from './growing-files.ts';

const [seconds = '60'] = process.argv.slice(2);
const mounted = await MountedThrice.start();
try {
  await mounted.inDirectory('growing', (dirs) => pythonOn(dirs, FOLLOWED_BY_MANY, seconds));
  console.log(`no zeros in ${seconds} s`);
} finally {
  await mounted.remove();
}
