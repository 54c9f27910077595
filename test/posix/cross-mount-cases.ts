import assert from 'node:assert/strict';
import { constants } from 'node:fs';
import {
  link,
  mkdir,
  open,
  readdir,
  readFile,
  rename,
  rmdir,
  stat,
  symlink,
  truncate,
  unlink,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { defined } from '../../src/base/assert.ts';
import { CLAIMED_JOBS, PASSED_TOKENS, USED_AFTER_RENAME } from './contested-names.ts';
import {
  HANDLES,
  KEPT_NAMES_END,
  LOCK_FILE,
  MAPPED,
  OPEN_FILE_IS_CURRENT,
  READS_COUNT_AS_USE,
  SMALL_FILES_ARE_CURRENT,
  VISIBLE_AT_ONCE,
} from './cross-mount-programs.ts';
import { EXTREME_VALUES } from './extreme-values.ts';
import { COUNTER_IN_A_MAP, FOLLOWED_LOG, HELD_WITHOUT_NAME, PUBLISHED_MAPS } from './finished-work.ts';
import { FOLLOWED_BY_MANY } from './growing-files.ts';
import { MOVED_BESIDE_RENAMES, MOVED_DIRECTORIES } from './moved-directories.ts';
import { type Capability, pattern, python, sameBytes } from './posix-case.ts';
import { withPrelude } from './python-case.ts';
import { RANDOM_CALLS } from './random-calls.ts';

/** A property of several mounts of one file system. */
export interface CrossMountCase {
  readonly name: string;
  readonly needs?: readonly Capability[];
  /** Runs only as root. */
  readonly root?: boolean;
  /** `dirs` are views of one empty directory through at least two mounts. */
  run(dirs: readonly string[]): Promise<void>;
}

async function pythonOn(dirs: readonly string[], program: string, ...args: string[]): Promise<void> {
  await python(withPrelude(program), '/', [...dirs.slice(0, 2), ...args]);
}

async function pythonOnAll(dirs: readonly string[], program: string, ...args: string[]): Promise<void> {
  await python(withPrelude(program), '/', [...dirs, ...args]);
}

/** The directory of mount `i`, modulo the number of mounts. */
function at(dirs: readonly string[], i: number): string {
  return defined(dirs[i % dirs.length], 'a mount');
}

/**
 * Every mount appends records of odd sizes to one file, through `writers` descriptors each. Every
 * record must be in the file exactly once and in one piece. The records of one writer must be in
 * order. Other tests also call this while servers die.
 */
export async function appendFromAll(
  dirs: readonly string[],
  { writers, records, longest = 3000 }: { writers: number; records: number; longest?: number },
): Promise<void> {
  const record = (writer: number, i: number): Buffer => {
    const body = pattern(1 + ((i * 7919 + writer * 104_729) % longest), writer * records + i + 1);
    const header = `<${String(writer).padStart(3, '0')} ${String(i).padStart(6, '0')} ${String(body.length).padStart(7, '0')}>`;
    return Buffer.concat([Buffer.from(header), body]);
  };
  const count = dirs.length * writers;
  await Promise.all(
    Array.from({ length: count }, async (_, writer) => {
      const file = await open(join(at(dirs, writer), 'log'), 'a');
      for (let i = 0; i < records; i++) {
        const data = record(writer, i);
        assert.equal((await file.write(data)).bytesWritten, data.length);
        if (i % 16 === writer % 16) await file.sync();
      }
      await file.close();
    }),
  );
  const contents = await Promise.all(dirs.map((dir) => readFile(join(dir, 'log'))));
  for (const content of contents) {
    sameBytes(content, defined(contents[0], 'a content'), 'the log on two mounts');
  }
  const log = defined(contents[0], 'a content');
  const next = new Array<number>(count).fill(0);
  let position = 0;
  while (position < log.length) {
    const header = log.toString('latin1', position, position + 20);
    const match = /^<(\d{3}) (\d{6}) \d{7}>$/.exec(header);
    assert.ok(match, `no record begins at ${position}: ${JSON.stringify(header)}`);
    const [writer, i] = [Number(match[1]), Number(match[2])];
    assert.equal(i, next[writer], `the next record of writer ${writer}, at ${position}`);
    next[writer] = i + 1;
    const expected = record(writer, i);
    sameBytes(log.subarray(position, position + expected.length), expected, `record ${header}`);
    position += expected.length;
  }
  assert.deepEqual(next, new Array<number>(count).fill(records));
}

type Contest = (dirs: readonly string[], name: string) => Promise<PromiseSettledResult<unknown>[]>;

function allAtOnce(
  dirs: readonly string[],
  one: (dir: string, i: number) => Promise<unknown>,
): Promise<PromiseSettledResult<unknown>[]> {
  return Promise.allSettled(dirs.map((dir, i) => one(dir, i)));
}

/** Contests of all mounts for one name. Exactly one mount succeeds. All others must get `code`. */
const CONTESTS: readonly { readonly kind: string; readonly code: string; readonly fight: Contest }[] = [
  {
    kind: 'exclusive creation',
    code: 'EEXIST',
    fight: (dirs, name) => allAtOnce(dirs, (dir, i) => writeFile(join(dir, name), String(i), { flag: 'wx' })),
  },
  { kind: 'mkdir', code: 'EEXIST', fight: (dirs, name) => allAtOnce(dirs, (dir) => mkdir(join(dir, name))) },
  {
    kind: 'symlink',
    code: 'EEXIST',
    fight: (dirs, name) => allAtOnce(dirs, (dir, i) => symlink(String(i), join(dir, name))),
  },
  {
    kind: 'link',
    code: 'EEXIST',
    fight: async (dirs, name) => {
      await Promise.all(dirs.map((dir, i) => writeFile(join(dir, `own-${i}`), String(i))));
      return allAtOnce(dirs, (dir, i) => link(join(dir, `own-${i}`), join(dir, name)));
    },
  },
  {
    kind: 'rename of one source name',
    code: 'ENOENT',
    fight: async (dirs, name) => {
      await writeFile(join(at(dirs, 0), `${name}-from`), 'x');
      return allAtOnce(dirs, (dir, i) => rename(join(dir, `${name}-from`), join(dir, `${name}-by-${i}`)));
    },
  },
  {
    kind: 'unlink',
    code: 'ENOENT',
    fight: async (dirs, name) => {
      await writeFile(join(at(dirs, 1), name), 'x');
      return allAtOnce(dirs, (dir) => unlink(join(dir, name)));
    },
  },
  {
    kind: 'rmdir',
    code: 'ENOENT',
    fight: async (dirs, name) => {
      await mkdir(join(at(dirs, 1), name));
      return allAtOnce(dirs, (dir) => rmdir(join(dir, name)));
    },
  },
];

/** Exactly one mount must win every contest. Other tests also call this while servers die. */
export async function contend(dirs: readonly string[], rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const { kind, code, fight } = defined(CONTESTS[round % CONTESTS.length], 'a contest');
    const results = await fight(dirs, `round-${round}`);
    const what = `round ${round}, ${kind}`;
    const winners = results.flatMap(({ status }, i) => (status === 'fulfilled' ? [i] : []));
    const errors = results.flatMap((result) =>
      result.status === 'rejected' ? [(result.reason as NodeJS.ErrnoException).code] : [],
    );
    assert.equal(winners.length, 1, `${what}: winners ${winners}, errors ${errors}`);
    assert.deepEqual(errors, new Array<string>(dirs.length - 1).fill(code), what);
    if (kind === 'exclusive creation' || kind === 'link') {
      for (const dir of dirs) {
        assert.equal(await readFile(join(dir, `round-${round}`), 'utf8'), String(winners[0]), what);
      }
    }
  }
  const listings = await Promise.all(dirs.map(async (dir) => (await readdir(dir)).sort()));
  for (const listing of listings) assert.deepEqual(listing, listings[0]);
}

/**
 * All mounts rename files over one target. Each rename succeeds. Only the content of the last one
 * remains.
 */
async function replaceFromAll(dirs: readonly string[], rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    await Promise.all(
      dirs.map(async (dir, i) => {
        await writeFile(join(dir, `.new-${i}`), `${round} ${i} `.repeat(i * 2000 + 1));
        await rename(join(dir, `.new-${i}`), join(dir, 'config'));
      }),
    );
    const contents = await Promise.all(dirs.map((dir) => readFile(join(dir, 'config'), 'utf8')));
    const winner = Number(contents[0]?.split(' ')[1]);
    for (const content of contents) assert.equal(content, `${round} ${winner} `.repeat(winner * 2000 + 1));
    assert.deepEqual(await readdir(at(dirs, round)), ['config']);
  }
}

async function closeToOpen(dirs: readonly string[], rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const content = pattern(1 + ((round * 48_611) % 200_000), round + 1);
    const path = (i: number): string => join(at(dirs, i), 'shared');
    const file = await open(path(round), round % 3 === 0 ? 'r+' : 'w').catch(() => open(path(round), 'w'));
    if (round % 3 === 0) await file.truncate(0);
    await file.write(content, 0, content.length, 0);
    if (round % 2 === 0) await file.sync();
    else await file.close();
    for (let i = 1; i < dirs.length; i++) {
      assert.equal((await stat(path(round + i))).size, content.length, `size in round ${round}`);
      sameBytes(await readFile(path(round + i)), content, `round ${round}`);
    }
    if (round % 2 === 0) await file.close();
  }
}

async function removedWhileOpen(dirs: readonly string[]): Promise<void> {
  const [here, there] = [at(dirs, 0), at(dirs, 1)];
  for (const [i, size] of [100, 100_000, 5_000_000].entries()) {
    await writeFile(join(here, 'f'), pattern(size, i));
    const reader = await open(join(there, 'f'), 'r+');
    if (i % 2 === 0) await unlink(join(here, 'f'));
    else {
      await writeFile(join(here, 'g'), 'another');
      await rename(join(here, 'g'), join(here, 'f'));
    }
    const named = await stat(join(there, 'f')).catch((error: NodeJS.ErrnoException) => error.code);
    if (i % 2 === 0) assert.equal(named, 'ENOENT');
    else assert.ok(typeof named === 'object' && named.size === 7);
    const read = Buffer.alloc(size + 10);
    assert.equal((await reader.read(read, 0, size + 10, 0)).bytesRead, size);
    sameBytes(read.subarray(0, size), pattern(size, i), 'a file that was removed on the other mount');
    await reader.write('still written', size);
    await reader.sync();
    const tail = Buffer.alloc(13);
    await reader.read(tail, 0, 13, size);
    assert.equal(tail.toString(), 'still written');
    assert.equal((await reader.stat()).nlink, 0);
    await reader.close();
    if (i % 2 !== 0) await unlink(join(there, 'f'));
  }
  assert.deepEqual(await readdir(there), []);
}

/** Every mount writes its own stripes of one file. At the end all of them must be there. */
async function disjointWriters(dirs: readonly string[], stripeBytes: number, stripes: number): Promise<void> {
  await writeFile(join(at(dirs, 0), 'striped'), '');
  await Promise.all(
    dirs.map(async (dir, mount) => {
      const file = await open(join(dir, 'striped'), 'r+');
      for (let i = mount; i < stripes; i += dirs.length) {
        await file.write(pattern(stripeBytes, i), 0, stripeBytes, i * stripeBytes);
        if (i % 5 === 0) await file.sync();
      }
      await file.close();
    }),
  );
  const expected = Buffer.concat(Array.from({ length: stripes }, (_, i) => pattern(stripeBytes, i)));
  for (const dir of dirs) sameBytes(await readFile(join(dir, 'striped')), expected, 'stripes');
}

/**
 * One mount rewrites a file again and again, by truncation, growth and one write. Each generation
 * has its own byte value. Another mount reads the file with one request.
 *
 * The read must return bytes of one generation, zeros, and a size that the file had. Linux does not
 * guarantee that for a page cache; it only rules out other bytes. Other file systems are therefore
 * read with `flags` 0 and checked for that only.
 */
async function readersDuringTruncation(
  dirs: readonly string[],
  rounds: number,
  flags: number,
): Promise<void> {
  const size = 60_000;
  await writeFile(join(at(dirs, 0), 'f'), Buffer.alloc(size, 1));
  let done = false;
  const readers = dirs.slice(1).map(async (dir) => {
    let reads = 0;
    while (!done || reads === 0) {
      const file = await open(join(dir, 'f'), constants.O_RDONLY | flags);
      const buffer = Buffer.alloc(size + 1, 0xff);
      const { bytesRead } = await file.read(buffer, 0, size + 1, 0);
      await file.close();
      const values = new Set(buffer.subarray(0, bytesRead));
      values.delete(0);
      reads++;
      assert.ok(!values.has(0xff) && bytesRead <= size);
      if (flags === 0) continue;
      assert.ok(bytesRead === 0 || bytesRead === size / 2 || bytesRead === size, `${bytesRead} bytes read`);
      assert.ok(values.size <= 1, `bytes of generations ${[...values]} in one read`);
    }
  });
  const writing = (async () => {
    for (let round = 2; round < rounds + 2; round++) {
      const path = join(at(dirs, 0), 'f');
      await truncate(path, size / 2);
      await truncate(path, 0);
      await truncate(path, size);
      const file = await open(path, constants.O_WRONLY);
      await file.write(Buffer.alloc(size, (round % 250) + 1), 0, size, 0);
      await file.close();
    }
  })().finally(() => {
    done = true;
  });
  await Promise.all([writing, ...readers]);
}

/**
 * A `scale` of 1 takes seconds. `wholeReads`: a read through an O_DIRECT descriptor shows the file
 * at one moment.
 */
export function crossMountCases(
  scale: number,
  { wholeReads }: { readonly wholeReads: boolean },
): readonly CrossMountCase[] {
  return [
    {
      name: 'each mount sees the data that another one has closed',
      run: (dirs) => closeToOpen(dirs, 20 * scale),
    },
    {
      name: 'each mount sees changes of names and attributes of the others at once',
      run: (dirs) => pythonOn(dirs, VISIBLE_AT_ONCE, String(4 * scale)),
    },
    {
      name: 'a read on one mount moves the access time on all',
      run: (dirs) => pythonOn(dirs, READS_COUNT_AS_USE),
    },
    {
      name: 'a path that one mount has just used shows the change of another at once',
      run: (dirs) => pythonOn(dirs, KEPT_NAMES_END),
    },
    {
      name: 'a directory that one mount has moved can be moved at once on another',
      needs: ['rename-flags'],
      run: (dirs) => pythonOn(dirs, MOVED_DIRECTORIES, String(300 * scale)),
    },
    {
      name: 'a moved directory can be read while another program renames',
      needs: ['rename-flags'],
      run: (dirs) => pythonOn(dirs, MOVED_BESIDE_RENAMES, String(80 * scale)),
    },
    {
      name: 'each job of a queue is claimed once',
      needs: ['rename-flags'],
      run: (dirs) => pythonOnAll(dirs, CLAIMED_JOBS, String(16 * scale)),
    },
    {
      name: 'each successful rename of a contested name has its effect',
      needs: ['rename-flags'],
      run: (dirs) => pythonOnAll(dirs, PASSED_TOKENS, String(32 * scale)),
    },
    {
      name: 'a name that another mount has just renamed serves every call',
      needs: ['rename-flags'],
      run: (dirs) => pythonOn(dirs, USED_AFTER_RENAME, String(12 * scale)),
    },
    {
      name: 'no reader of a growing file gets zeros',
      needs: ['whole-appends'],
      run: (dirs) => pythonOn(dirs, FOLLOWED_BY_MANY, String(2 * scale)),
    },
    {
      name: 'a file that was filled through a map is whole when it is announced',
      needs: ['mapped-append', 'cluster-locks'],
      run: (dirs) => pythonOn(dirs, PUBLISHED_MAPS),
    },
    {
      name: 'the next holder of a lock sees the stores into a map',
      needs: ['mapped-append', 'cluster-locks'],
      run: (dirs) => pythonOn(dirs, COUNTER_IN_A_MAP),
    },
    {
      name: 'a reader beside appenders of two mounts sees each line once',
      needs: ['whole-appends'],
      run: (dirs) => pythonOn(dirs, FOLLOWED_LOG, String(200 * scale)),
    },
    {
      name: 'a removed inode stays while it is held, and goes if it is merely cached',
      needs: ['file-handles', 'removed-directory'],
      root: true,
      run: (dirs) => pythonOn(dirs, HELD_WITHOUT_NAME, scale < 1 ? '0' : '4'),
    },
    {
      name: 'calls with extreme numbers lose no other change',
      run: (dirs) => pythonOn(dirs, EXTREME_VALUES),
    },
    {
      name: 'random calls that go from one mount to another have the results of a local disk',
      needs: ['rename-flags', 'cluster-locks', 'unlinked-open', 'nanoseconds'],
      root: true,
      run: async (dirs) => {
        for (let seed = 0; seed < scale; seed++) {
          const below = dirs.map((dir) => join(dir, String(seed)));
          await mkdir(at(below, 0));
          await pythonOn(below, RANDOM_CALLS, String(seed), '20');
        }
      },
    },
    {
      name: 'a map that is created after a close on another mount shows the stores of that mount',
      run: (dirs) => pythonOn(dirs, MAPPED),
    },
    {
      name: 'a file that stays open shows what another mount has changed under a lock',
      needs: ['cluster-locks'],
      run: (dirs) => pythonOn(dirs, OPEN_FILE_IS_CURRENT),
    },
    {
      name: 'small files that are opened for the first time have their last content',
      run: (dirs) => pythonOn(dirs, SMALL_FILES_ARE_CURRENT),
    },
    {
      name: 'a file handle of one mount works on every other, until the file is deleted',
      needs: ['file-handles'],
      root: true,
      run: (dirs) => pythonOn(dirs, HANDLES),
    },
    {
      name: 'a file that is removed or replaced on one mount stays available to its readers on another',
      needs: ['unlinked-open'],
      run: removedWhileOpen,
    },
    {
      name: 'concurrent O_APPEND writes of all mounts are complete, unique and contiguous',
      needs: ['whole-appends'],
      run: (dirs) => appendFromAll(dirs, { writers: 2, records: 60 * scale }),
    },
    {
      name: 'appended records of up to a mebibyte stay contiguous',
      needs: ['whole-appends'],
      run: (dirs) => appendFromAll(dirs, { writers: 1, records: 6 * scale, longest: 1_000_000 }),
    },
    { name: 'exactly one mount wins each contest for a name', run: (dirs) => contend(dirs, 70 * scale) },
    {
      name: 'a lock file that all mounts create and remove can always be opened',
      needs: ['unlinked-open'],
      run: (dirs) => pythonOn(dirs, LOCK_FILE, String(40 * scale)),
    },
    {
      name: 'the last of several renames over one name remains',
      run: (dirs) => replaceFromAll(dirs, 10 * scale),
    },
    {
      name: 'concurrent writes of disjoint small ranges all survive',
      run: (dirs) => disjointWriters(dirs, 777, 90 * scale),
    },
    {
      name: 'concurrent writes of disjoint large ranges all survive',
      run: (dirs) => disjointWriters(dirs, 700_001, 12 * scale),
    },
    {
      name: 'readers never see a mixture during truncation and rewriting',
      run: (dirs) => readersDuringTruncation(dirs, 26 * scale, wholeReads ? constants.O_DIRECT : 0),
    },
  ];
}
