import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ownKeyFile } from '../../../src/io/os/own-clusters.ts';
import { declaredInterface, mountOptionCandidates } from './declared-interface.ts';
import { FIXTURES, type Release, ReleaseData } from './fixtures.ts';
import { fieldsOf, portsFrom, runningInterface } from './running-interface.ts';

/** record-interface.js CLONE RELEASE [BASE_PORT]: writes RELEASE.interface.txt. */

/** What lies below these fields depends on the moment. */
const PASSING = /(lastPass\.|findings\[\]|events\[\]|points\[\]|risks\[\]|silentClients\[\]|rates\.)/;

const [root, release, port = '7400'] = process.argv.slice(2) as [string, Release, string?];
const old = new ReleaseData(release);
const ringfs = path.resolve(root, 'ringfs');
const run = (...args: string[]): unknown =>
  JSON.parse(
    execFileSync(ringfs, [...args, '--json', '--data', old.data], { encoding: 'utf8' }).replace(
      /^ready /,
      '',
    ),
  );
const { flags, ...addresses } = portsFrom(Number(port));
const lines = await declaredInterface(path.resolve(root), mountOptionCandidates(root));
try {
  lines.push(...fieldsOf('json up ', run('up', '--detach', ...flags)));
  mkdirSync(old.path('folder'));
  const env = { ...process.env, RINGFS_KEY_FILE: ownKeyFile(old.data) };
  lines.push(
    ...(await runningInterface({ ringfs: [ringfs], env, folder: old.path('folder'), ...addresses })),
  );
} finally {
  lines.push(...fieldsOf('json down ', run('down')));
  old.remove();
}
// A field with a type needs no line without one.
const all = new Set(lines.filter((line) => !PASSING.test(line)));
const isImplied = (line: string): boolean =>
  line.startsWith('json ') &&
  [...all].some((other) => other.startsWith(line) && /^[.:[]/.test(other.slice(line.length)));
const kept = [...all].filter((line) => !isImplied(line)).sort();
writeFileSync(path.join(FIXTURES, `${release}.interface.txt`), `${kept.join('\n')}\n`);
