/**
 * Measures programs on a mount that has never seen the files: `ls -l` of one large directory, and
 * walks of a tree. Another mount writes them. Prints JSON, in files a second. Needs FUSE.
 *
 *     node dist/test/bench/cold-reads.js [--files 30000]
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { MountedThrice } from '../posix/cross-mounts.ts';
import { syncDirectory } from './systems.ts';

/** Files in each directory of the tree, and subdirectories. */
const FILES_PER_DIRECTORY = 20;
const FAN_OUT = 6;

const { values } = parseArgs({ options: { files: { type: 'string', default: '30000' } } });
const files = Number(values.files);

/** Fills directories level by level, and waits until the cluster has them. */
function make(top: string, filesPerDirectory: number): void {
  const directories = [top];
  for (let made = 0, at = 0; made < files; at++) {
    const directory = directories[at]!;
    mkdirSync(directory);
    for (let i = 0; i < filesPerDirectory && made < files; i++) {
      writeFileSync(`${directory}/file-${i}`, `content ${made++}\n`);
    }
    for (let i = 0; i < FAN_OUT; i++) directories.push(`${directory}/directory-${i}`);
  }
  syncDirectory(top);
}

function filesPerSecond(command: string, path: string): number {
  const begun = performance.now();
  execFileSync('sh', ['-c', command, 'sh', path], { stdio: 'ignore' });
  return Math.round(files / ((performance.now() - begun) / 1000));
}

const mounted = await MountedThrice.start();
try {
  const [writer, reader, other] = mounted.mounts;
  make(`${writer}/large`, files);
  make(`${writer}/tree`, FILES_PER_DIRECTORY);
  const result = {
    files,
    'ls -l of one directory': filesPerSecond('ls -l "$1"', `${reader}/large`),
    'the same again': filesPerSecond('ls -l "$1"', `${reader}/large`),
    'ls -lR': filesPerSecond('ls -lR "$1"', `${reader}/tree`),
    'ls -lR again': filesPerSecond('ls -lR "$1"', `${reader}/tree`),
    'tar c': filesPerSecond('tar -C "$1" -c . | wc -c', `${other}/tree`),
    'rm -rf': filesPerSecond('rm -rf "$1" && sync "$(dirname "$1")"', `${other}/tree`),
  };
  console.log(JSON.stringify(result, undefined, 2));
} finally {
  await mounted.remove();
}
