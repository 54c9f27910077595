import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { KIB, MIB } from '../../../src/base/limits.ts';
import { syncDirectory, withFile } from '../systems.ts';
import {
  type Archive,
  after,
  type Case,
  coldRate,
  rate,
  readFiles,
  readPages,
  repeat,
  type Sizes,
  shell,
  sideBySide,
  unique,
  unpack,
  writeFiles,
  writeLarge,
  writeSideBySide,
} from './work.ts';

const READERS = 4;

const READ_SHUFFLED = `import random
directory, count, size, first = sys.argv[1], *map(int, sys.argv[2:])
order = random.Random(1).sample(range(count), count)
for i in order[first::${READERS}]: assert len(open(f"{directory}/{i}", "rb").read()) == size`;

const CLAIM_JOBS = `top, claims = sys.argv[1], 0
for job in sorted(os.listdir(f"{top}/jobs")):
  try: os.rename(f"{top}/jobs/{job}", f"{top}/claimed/{job}"); claims += 1
  except FileNotFoundError: pass
print(claims)`;

/** Work in a directory that two mounts share. The other mount has never seen what it reads. */
export const twoMountCases = (sizes: Sizes): Record<string, Case> => ({
  ...contentCases(sizes),
  ...treeCases(sizes),
  ...nameCases(sizes),
  ...syncCases(sizes),
});

function writeDurably(directory: string, count: number, bytes: number): void {
  writeFiles(directory, count, bytes);
  syncDirectory(directory);
}

function contentCases({ scaled }: Sizes): Record<string, Case> {
  const [small, middle, mib, pages] = [scaled(400), scaled(150), scaled(256), scaled(1000)];
  return {
    'write files of 100 KiB': (a) => rate(small, () => writeDurably(`${a}/small`, small, 100 * KIB)),
    [`other mount: read files of 100 KiB, shuffled, ${READERS} processes`]: after(
      'write files of 100 KiB',
      (_, b) => {
        const runs = Array.from({ length: READERS }, (__, first) => [`${b}/small`, small, 100 * KIB, first]);
        return coldRate(small, () => sideBySide(READ_SHUFFLED, runs));
      },
    ),
    'write files of 1 MiB': (a) => rate(middle, () => writeDurably(`${a}/middle`, middle, MIB)),
    'other mount: read files of 1 MiB': after('write files of 1 MiB', (_, b) =>
      coldRate(middle, () => readFiles(`${b}/middle`, middle, MIB)),
    ),
    'other mount: random reads of 4 KiB': (a, b) => {
      writeLarge(`${a}/pages`, mib);
      return coldRate(pages, () => readPages(`${b}/pages`, mib, pages));
    },
  };
}

function treeCases({ headers }: Sizes): Record<string, Case> {
  const archive = (): Archive => headers('tail', 1500);
  const plant = (directory: string): void => {
    unpack(archive(), directory);
    syncDirectory(directory);
  };
  /** `script` gets the new tree as $1. */
  const onOtherMount =
    (name: string, script: string): Case =>
    (a, b) => {
      plant(`${a}/${name}`);
      return coldRate(archive().files, () => shell(script, `${b}/${name}`));
    };
  return {
    'other mount: `ls -lR` of C headers': onOtherMount('listed', 'ls -lR "$1" >/dev/null'),
    'other mount: `tar c` of C headers': onOtherMount('packed', 'tar -C "$1" -c . | wc -c'),
    'other mount: `rm -rf` of C headers': onOtherMount('removed', 'rm -rf "$1"; sync "$(dirname "$1")"'),
    '`cp -al` of C headers, then `rm -rf` of the copy': (a) => {
      plant(`${a}/linked`);
      return rate(archive().files, () => shell('cp -al "$1" "$1-copy"; rm -rf "$1-copy"', `${a}/linked`));
    },
  };
}

function nameCases({ scaled }: Sizes): Record<string, Case> {
  const count = scaled(300);
  return {
    'two mounts write 4 KiB files into one directory': (a, b) => {
      fs.mkdirSync(`${a}/shared`);
      return rate(2 * count, () => writeSideBySide([`${a}/shared`, `${b}/shared`], count));
    },
    'two mounts claim jobs by rename': (a, b) => {
      writeDurably(`${a}/jobs`, count, 100);
      fs.mkdirSync(`${a}/claimed`);
      return rate(count, async () => {
        const [first, second] = await sideBySide(CLAIM_JOBS, [[a], [b]]);
        // Both renames succeed if one kernel finds the file under both names.
        const twice = Number(first) + Number(second) - count;
        if (twice !== 0) process.stderr.write(`${a}: ${twice} of ${count} jobs were claimed twice\n`);
      });
    },
    'move directories': (a) => {
      for (const name of ['from', 'to']) fs.mkdirSync(`${a}/${name}`);
      repeat(count, (i) => fs.mkdirSync(`${a}/from/${i}`));
      syncDirectory(`${a}/from`);
      return rate(count, () => repeat(count, (i) => fs.renameSync(`${a}/from/${i}`, `${a}/to/${i}`)));
    },
  };
}

function syncCases({ scaled }: Sizes): Record<string, Case> {
  const save = (path: string): void => {
    withFile(`${path}.new`, 'w', (fd) => {
      fs.writeSync(fd, unique(20_000));
      fs.fsyncSync(fd);
    });
    fs.renameSync(`${path}.new`, path);
  };
  const sqlite =
    (mode: string, count: number): Case =>
    (a) => {
      const begin = `pragma journal_mode=${mode}; pragma synchronous=full; create table t(a);\n`;
      const input = begin + 'insert into t values(randomblob(100));\n'.repeat(count);
      return rate(count, () => execFileSync('sqlite3', [`${a}/${mode}.db`], { input }));
    };
  const saves = scaled(200);
  return {
    'save: write 20 kB, fsync, rename': (a) => rate(saves, () => repeat(saves, () => save(`${a}/document`))),
    'SQLite, write-ahead log': sqlite('wal', scaled(400)),
    'SQLite, rollback journal': sqlite('delete', scaled(150)),
  };
}
