/** Cases of `looks.ts` in which the mounts run the same program at the same time. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';

/** One new directory, through two mounts or more. */
export type Case = (a: string, b: string, more: readonly string[]) => Promise<number> | number;

/** `script` runs on each mount, with 0, 1, ... as $1. `after` checks, with their count as $1. */
export const onAll =
  (before: string, script: string, after = 'true'): Case =>
  async (a, b, more) => {
    execFileSync('sh', ['-ec', before], { cwd: a });
    const startMs = performance.now();
    const run = async (cwd: string, mount: number): Promise<void> => {
      const child = spawn('sh', ['-ec', script, 'sh', String(mount)], {
        cwd,
        stdio: ['ignore', 'ignore', 'inherit'],
      });
      const [status] = await once(child, 'exit');
      if (status !== 0) throw new Error(`${script} has ended with ${status}`);
    };
    await Promise.all([a, b, ...more].map(run));
    const tookMs = performance.now() - startMs;
    execFileSync('sh', ['-ec', after, 'sh', String(2 + more.length)], { cwd: b });
    return tookMs;
  };

const onBoth =
  (...scripts: Parameters<typeof onAll>): Case =>
  (a, b) =>
    onAll(...scripts)(a, b, []);

const TABLE = 'sqlite3 db "create table t(a); insert into t values(1)"';
const sqlite = (statement: string, times: number): string =>
  `yes "${statement};" | head -${times} | sqlite3 -bail -cmd ".timeout 60000" db`;

const COUNTER = `
import fcntl
for i in range(300):
  with open("count", "r+") as f:
    fcntl.flock(f, fcntl.LOCK_EX)
    n = int(f.read())
    f.seek(0)
    f.write(str(n + 1))`;

const LOCKER = `
import fcntl, os
for i in range(300):
  with open("lock") as f:
    fcntl.flock(f, fcntl.LOCK_EX)`;

const LOCKED_SAVE = `${LOCKER}
    with open("count") as old, open("tmp", "w") as new:
      new.write(str(int(old.read()) + 1))
    os.rename("tmp", "count")`;

const countOnAll = (program: string): Case =>
  onAll('echo 0 > count; : > lock', `python3 -Sc '${program}'`, '[ $(cat count) = $((300 * $1)) ]');

/** As the cache of a compiler or of a package manager is filled. */
const CACHE_FILLER = `
import os, random, sys
random.seed(sys.argv[1])
for i in range(int(sys.argv[2])):
  path = f"{random.randrange(int(sys.argv[3]))}/{sys.argv[1]}-{i}"
  with open(path + ".tmp", "wb") as f:
    f.write(os.urandom(4096))
  os.rename(path + ".tmp", path)`;

const fillCache = (files: number, folders: number): Case =>
  onBoth(
    `mkdir $(seq 0 ${folders - 1})`,
    `python3 -Sc '${CACHE_FILLER}' $1 ${files} ${folders}`,
    `[ $(find . -type f | wc -l) = ${2 * files} ]`,
  );

const JOB_LOOP = `
import os, sys
def write(path, mode="wb", sync=False):
  with open(path, mode, 0) as f:
    f.write(os.urandom(1000))
    if sync: os.fsync(f.fileno())
for i in range(300):
  tmp, new = (f"{folder}/{sys.argv[1]}-{i}" for folder in ("tmp", "new"))`;

/** `job` is a line of Python that makes `new`. */
const inTwoPlaces = (job: string): Case =>
  onBoth('mkdir tmp new; : > log', `python3 -Sc '${JOB_LOOP}; ${job}' $1`, '[ $(ls new | wc -l) = 600 ]');

export const SIDE_BY_SIDE: Readonly<Record<string, Case>> = {
  'both overwrite 300 files of one directory (ms)': onBoth(
    'for i in $(seq 0 599); do echo old > $i; done',
    'for i in $(seq $1 2 599); do echo new > $i; done',
    '! grep -qr old .',
  ),
  'data set: each mount writes a result beside 500 inputs (ms)': onBoth(
    'for i in $(seq 0 999); do echo $i > in$i; done',
    'for i in $(seq $1 2 999); do read n < in$i; echo $n > out$i; done',
    '[ $(cat out* | sort -u | wc -l) = 1000 ]',
  ),
  'other orders: chmod -R of every second subtree on each mount (ms)': onBoth(
    'for i in $(seq 10 69); do mkdir -p $(seq -f $i/%g 10); for d in $i/*; do : > $d/f; : > $d/g; done; done',
    'chmod -R o+w $(seq $((10 + $1)) 2 69)',
    '[ -z "$(find . -type f ! -perm -o+w)" ]',
  ),
  'both add 150 files to a cache of 16 folders (ms)': fillCache(150, 16),
  'both add 1,000 files to a cache of 16 folders (ms)': fillCache(1000, 16),
  'both add 1,000 files to a cache of 256 folders (ms)': fillCache(1000, 256),
  'two places: deliver to a maildir (ms)': inTwoPlaces(
    'write(tmp, sync=True); os.link(tmp, new); os.unlink(tmp)',
  ),
  'two places: fill a directory, and move it (ms)': inTwoPlaces(
    'os.mkdir(tmp); write(tmp + "/f"); os.rename(tmp, new)',
  ),
  'two places: a lock file for each result (ms)': inTwoPlaces('write(tmp); write(new); os.unlink(tmp)'),
  'two places: a log entry for each result (ms)': inTwoPlaces('write(new); write("log", "ab")'),
  'both open one log and append, 300 times (ms)': onBoth(
    ': > log',
    'for i in $(seq 300); do echo $i >> log; done',
  ),
  'both count to 300 under flock (ms)': (a, b) => countOnAll(COUNTER)(a, b, []),
  'all mounts count to 300 under flock (ms)': countOnAll(COUNTER),
  'all mounts save one file 300 times under flock (ms)': countOnAll(LOCKED_SAVE),
  'both take one lock 300 times in each of two processes (ms)': onBoth(
    ': > lock',
    `python3 -Sc '${LOCKER}' & python3 -Sc '${LOCKER}'; wait $!`,
  ),
  'both query one SQLite database 500 times (ms)': onBoth(TABLE, sqlite('select * from t', 500)),
  'both insert into one SQLite database 150 times (ms)': onBoth(
    TABLE,
    sqlite('insert into t values(1)', 150),
    '[ $(sqlite3 db "select count(*) from t") = 301 ]',
  ),
};
