/**
 * One pass of a run, in the namespaces that `network.ts` makes. Its first argument has the options
 * as JSON. It runs their rows if they have any, and else their first pass. The second argument is a
 * scratch folder, in which `results.json` has the results so far.
 */
import { renameSync, writeFileSync } from 'node:fs';
import type { Saved } from '../compare/results.ts';
import { shell } from '../compare/work.ts';
import { runInterfacePass } from './interface-pass.ts';
import { connect, measureLink } from './link.ts';
import { runMountPass } from './mount-pass.ts';
import type { Options } from './options.ts';

if (process.pid !== 1) throw new Error('this program changes mounts and routes; start it with npm run bench');
process.stdin.on('close', () => process.exit(1)).resume();

const options = JSON.parse(process.argv[2]!) as Options;
const [pass] = options.passes;
const scratch = process.argv[3]!;

// This namespace has copies of the machine's FUSE mounts, which would keep those alive after their
// unmount.
const detach = `findmnt -rn -o FSTYPE,TARGET | awk '/^fuse(blk)?[. ]/ { print $2 }' | while read -r point; do
  case "$1/ $2/" in "$point"/* | *" $point"/*) ;; *) umount -icl "$point" || true ;; esac
done`;
shell(detach, scratch, import.meta.dirname);
// A mount keeps its intent log in memory, as in /run. On a disk, each written byte would go there.
shell('mkdir "$1" && mount -t tmpfs run "$1"', process.env['RINGFS_RUN_DIR']!);

const far = await connect(pass, `${scratch}/link.log`);
const link = await measureLink(far, pass.rttMs);
console.error(
  `a round trip takes ${link.roundTripMs.toFixed(2)} ms; TCP carries ${Math.round(link.mibPerS)} MiB/s`,
);

function save(results: Saved): void {
  writeFileSync(`${scratch}/results.new`, JSON.stringify(results));
  renameSync(`${scratch}/results.new`, `${scratch}/results.json`);
}

const lab = { options, scratch, far, link, save };
await (options.rows === undefined ? runMountPass(lab) : runInterfacePass(lab, options.rows));
process.exit(0);
