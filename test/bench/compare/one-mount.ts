import * as fs from 'node:fs';
import { withFile } from '../systems.ts';
import {
  type Archive,
  after,
  type Case,
  coldRate,
  PAGE_BYTES,
  randomPage,
  rate,
  readFiles,
  readPages,
  repeat,
  type Sizes,
  shell,
  unique,
  unpack,
  writeFiles,
  writeLarge,
  writeSideBySide,
} from './work.ts';

const PROCESSES = 8;
const WRITE_SMALL = 'write 4 KiB files';
const UNPACK = '`tar x` of C headers';
const COMMIT = '`git add` and `commit` of C headers';

/** A mount that is alone with its own files. */
export const oneMountCases = (sizes: Sizes): Record<string, Case> => ({
  ...largeFileCases(sizes),
  ...smallFileCases(sizes),
  ...treeCases(sizes),
});

function largeFileCases({ scaled }: Sizes): Record<string, Case> {
  const [mib, pages, appends] = [scaled(512), scaled(1000), scaled(300)];
  return {
    'random read of 4 KiB, cold': (a) => {
      writeLarge(`${a}/large`, mib);
      return coldRate(pages, () => readPages(`${a}/large`, mib, pages));
    },
    'random write of 4 KiB, fsync at the end': after('random read of 4 KiB, cold', (a) =>
      rate(pages, () =>
        withFile(`${a}/large`, 'r+', (fd) => {
          repeat(pages, () => fs.writeSync(fd, unique(PAGE_BYTES), 0, PAGE_BYTES, randomPage(mib)));
          fs.fsyncSync(fd);
        }),
      ),
    ),
    'append of 512 bytes with fsync': (a) =>
      rate(appends, () =>
        withFile(`${a}/log`, 'a', (fd) =>
          repeat(appends, () => {
            fs.writeSync(fd, unique(512));
            fs.fsyncSync(fd);
          }),
        ),
      ),
  };
}

function smallFileCases({ scaled }: Sizes): Record<string, Case> {
  const [files, filesEach] = [scaled(1000), scaled(250)];
  const each = (work: (i: number) => void) => (): void => repeat(files, work);
  return {
    create: (a) => {
      fs.mkdirSync(`${a}/empty`);
      return rate(
        files,
        each((i) => fs.closeSync(fs.openSync(`${a}/empty/${i}`, 'w'))),
      );
    },
    [WRITE_SMALL]: (a) => rate(files, () => writeFiles(`${a}/small`, files, PAGE_BYTES)),
    [`write 4 KiB files, ${PROCESSES} processes`]: (a) => {
      fs.mkdirSync(`${a}/many`);
      const directories = Array.from({ length: PROCESSES }, () => `${a}/many`);
      return rate(PROCESSES * filesEach, () => writeSideBySide(directories, filesEach));
    },
    'stat, cold': after(WRITE_SMALL, (a) =>
      coldRate(
        files,
        each((i) => fs.statSync(`${a}/small/${i}`)),
      ),
    ),
    'list and stat, cold': after(WRITE_SMALL, (a) =>
      coldRate(files, () => fs.readdirSync(`${a}/small`).map((name) => fs.lstatSync(`${a}/small/${name}`))),
    ),
    'read 4 KiB files, cold': after(WRITE_SMALL, (a) =>
      coldRate(files, () => readFiles(`${a}/small`, files, PAGE_BYTES)),
    ),
    rename: after(WRITE_SMALL, (a) =>
      rate(
        files,
        each((i) => fs.renameSync(`${a}/small/${i}`, `${a}/small/r${i}`)),
      ),
    ),
    unlink: after('rename', (a) =>
      rate(
        files,
        each((i) => fs.unlinkSync(`${a}/small/r${i}`)),
      ),
    ),
  };
}

function treeCases({ headers }: Sizes): Record<string, Case> {
  const archive = (): Archive => headers('head', 2000);
  /** `script` gets the tree as $1. */
  const onTree =
    (timed: typeof rate, script: string): Case =>
    (a) =>
      timed(archive().files, () => shell(script, `${a}/tree`));
  const commit = 'git init -q; git add .; git -c user.name=bench -c user.email=bench@invalid commit -qm all';
  return {
    [UNPACK]: (a) => rate(archive().files, () => unpack(archive(), `${a}/tree`)),
    // Status 1 of grep means that no line matches.
    '`grep -r` of C headers, cold': after(
      UNPACK,
      onTree(coldRate, 'grep -r no_such_word "$1" || [ $? = 1 ]'),
    ),
    '`du -s` of C headers, cold': after(UNPACK, onTree(coldRate, 'du -s "$1"')),
    [COMMIT]: after(UNPACK, onTree(rate, `cd "$1"; ${commit}`)),
    '`rm -rf` of a git repository': after(COMMIT, onTree(rate, 'rm -rf "$1"')),
  };
}
