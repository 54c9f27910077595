/**
 * Measures two mounts in a directory of many files, and in one of many subdirectories.
 * The first mount writes them. Each step goes on from the one before. Prints a table of seconds.
 *
 *     node dist/test/bench/large-directories.js [OPTION...] NAME=DIR,SECOND
 *
 * DIR and SECOND are separate mounts of one tree (RingFS: `-o nosharecache`). The defaults exceed
 * the cache of attributes, and the 10,000 entries from which GNU tools sort a directory by inode.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { printRow, syncDirectory, systemsOf } from './systems.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string', default: 'files,content,subdirectories' },
    files: { type: 'string', default: '70000' },
    subdirectories: { type: 'string', default: '12000' },
  },
});
const systems = systemsOf(
  positionals,
  2,
  'large-directories.js [--only files,content,subdirectories] [--files N] [--subdirectories N] NAME=DIR,SECOND ...',
);
const FEW = 10;

/** Their order differs from that in which they are made, as with hashes or UUIDs. */
const names = (length: number): string[] =>
  Array.from({ length }, (_, at) => (Math.imul(at, 2654435761) >>> 0).toString(16));
const subdirectories = names(Number(values.subdirectories));

type Step = (a: string, b: string) => unknown;

const onOther =
  (command: string): Step =>
  (_, cwd) =>
    execFileSync('sh', ['-c', command], { cwd });

const STEPS: Record<string, Step> = {
  'files: make them': (a) => {
    mkdirSync(`${a}/files`);
    for (const name of names(Number(values.files))) writeFileSync(`${a}/files/${name}`, '');
    syncDirectory(`${a}/files`);
  },
  'files: add 10, and the other mount looks at each': (a, b) => {
    for (const name of names(FEW)) {
      writeFileSync(`${a}/files/early-${name}`, name);
      statSync(`${b}/files/early-${name}`);
    }
  },
  'files: du on the other mount': onOther('du -s files'),
  'files: add 10 after that, and the other mount reads each': (a, b) => {
    for (const name of names(FEW)) {
      writeFileSync(`${a}/files/late-${name}`, name);
      readFileSync(`${b}/files/late-${name}`);
    }
  },
  'files: rm -r on the other mount': onOther('rm -r files && sync .'),
  'content: make 35,000 files of 4 KiB': (a) => {
    mkdirSync(`${a}/content`);
    for (let i = 0; i < 35_000; i++) writeFileSync(`${a}/content/${100_000 + i}`, randomBytes(4096));
    syncDirectory(`${a}/content`);
  },
  'content: cat of 10,000 on the other mount': onOther('cat content/11* >/dev/null'),
  'content: rm -r': (a) => execFileSync('rm', ['-r', `${a}/content`]),
  'subdirectories: make them, with a file each': (a) => {
    for (const name of subdirectories) {
      mkdirSync(`${a}/tree/${name}`, { recursive: true });
      writeFileSync(`${a}/tree/${name}/file`, '');
    }
    syncDirectory(`${a}/tree`);
  },
  'subdirectories: du on the other mount': onOther('du -s tree'),
  'subdirectories: change 10 files': (a) => {
    for (const name of subdirectories.toSorted().slice(0, FEW)) {
      appendFileSync(`${a}/tree/${name}/file`, name);
    }
  },
  'subdirectories: du on the other mount again': onOther('du -s tree'),
  'subdirectories: rm -r on the other mount': onOther('rm -r tree && sync .'),
};

const top = `large-${process.pid}`;
printRow(['step', ...systems.map(({ name }) => name)]);
printRow(['---', ...systems.map(() => '---')]);
for (const { a } of systems) mkdirSync(`${a}/${top}`);
for (const [name, step] of Object.entries(STEPS)) {
  if (!values.only.split(',').includes(name.split(':')[0]!)) continue;
  const seconds = systems.map(({ a, b }) => {
    const start = performance.now();
    step(`${a}/${top}`, `${b}/${top}`);
    return ((performance.now() - start) / 1000).toPrecision(3);
  });
  printRow([name, ...seconds]);
}
for (const { a } of systems) rmdirSync(`${a}/${top}`);
