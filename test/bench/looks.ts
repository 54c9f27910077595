/**
 * Measures what a reader and a writer on two mounts cost each other: the first look at what was
 * written, changes of it, and the rate of each beside the other. The systems take turns. Prints a
 * table of medians.
 *
 *     node dist/test/bench/looks.js [--rounds 3] [--files 2000] [--only a,b] NAME=DIR,SECOND ...
 *
 * DIR and SECOND are separate mounts of one tree (RingFS: `-o nosharecache`). More may follow, for
 * the cases that begin with "all mounts".
 */
import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Case, onAll, SIDE_BY_SIDE } from './side-by-side.ts';
import { median, printRow, systemsOf } from './systems.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: 'string', default: '3' },
    files: { type: 'string', default: '2000' },
    only: { type: 'string', default: '' },
  },
});
const FILES = Number(values.files);
const LOOKS = 5;
/** Between two looks. Each shall be a first one, and not part of a longer visit. */
const REST_MS = 150;
const TREE_DIRECTORIES = 100;
const BURST = 'for j in $(seq 20); do echo $i > "$1/$i-$j"; done; sleep 0.03';
const CONTENT = randomBytes(1024);

function elapsedMs(work: () => void): number {
  const start = performance.now();
  work();
  return performance.now() - start;
}

function fill(directory: string, files: number, prefix = 'f'): void {
  fs.mkdirSync(directory, { recursive: true });
  for (let i = 0; i < files; i++) fs.writeFileSync(`${directory}/${prefix}${i}`, CONTENT);
}

function plant(root: string): void {
  for (let i = 0; i < TREE_DIRECTORIES; i++) fill(`${root}/${i % 10}/${i}`, 5);
}

/** 500 files in 300 directories, as a tree of packages has them. */
function plantDeep(root: string): void {
  for (let i = 0; i < TREE_DIRECTORIES; i++) fill(`${root}/${i >> 1}/lib/${i % 2}/src`, 5);
}

function expectNames(directory: string, count: number): void {
  const { length } = fs.readdirSync(directory);
  if (length !== count) throw new Error(`${directory} has ${length} names instead of ${count}`);
}

/** Runs `work` while a shell repeats `command` with `directory` as $1. */
async function beside<T>(command: string, directory: string, work: () => Promise<T> | T): Promise<T> {
  const script = `trap exit TERM; echo; i=0; while :; do i=$((i+1)); ${command}; done >/dev/null`;
  const child = spawn('sh', ['-c', script, 'sh', directory], { stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  await once(child.stdout, 'data');
  try {
    return await work();
  } finally {
    child.kill();
    await ended;
  }
}

/** The median time of `visit`, each time just after `write`. */
async function firstVisitMs(write: (at: number) => void, visit: (at: number) => void): Promise<number> {
  const times: number[] = [];
  for (let at = 0; at < LOOKS; at++) {
    await sleep(REST_MS);
    write(at);
    times.push(elapsedMs(() => visit(at)));
  }
  return median(times);
}

const writeRate = (directory: string): number => (1000 * FILES) / elapsedMs(() => fill(directory, FILES));

/** `command` runs in the directory. */
const shellMs = (command: string, cwd: string): number =>
  elapsedMs(() => execFileSync('sh', ['-ec', command], { cwd, stdio: 'ignore' }));

/** The mounts run `command` in turns, three times each. */
const backAndForthMs = (command: string, a: string, b: string): number =>
  [b, a, b, a, b, a].reduce((sum, cwd) => sum + shellMs(command, cwd), 0);

/** The other mount reads 200 files in `below` by their whole paths, while `command` is repeated. */
const readBeside =
  (command: string, below = '.'): Case =>
  (a, b) => {
    fill(`${a}/${below}`, 200);
    return beside(command, a, () =>
      elapsedMs(() => {
        for (let i = 0; i < 200; i++) fs.readFileSync(`${b}/${below}/f${i}`);
      }),
    );
  };

/** The other mount reads 1,000 files in random order, and then twice more beside `command`. */
const rereadBeside =
  (command: string): Case =>
  (a, b) => {
    fill(a, 1000);
    const readAll = (): number => shellMs('seq -f "$PWD/f%g" 0 999 | shuf | xargs cat', b);
    readAll();
    return beside(command, a, () => readAll() + readAll());
  };

/** The other mount runs `command` beside a new tree, which has the name `tree`. */
const changeTree =
  (command: string): Case =>
  (a, b) => {
    plant(`${a}/tree`);
    return shellMs(command, b);
  };

/** The same beside a deep tree, after the writer has run `before`. */
const changeDeepTree =
  (command: string, before = 'true'): Case =>
  (a, b) => {
    plantDeep(`${a}/tree`);
    shellMs(before, a);
    return shellMs(command, b);
  };

/** Reads and moves `count` files, as they appear. */
function takeFiles(from: string, to: string, count: number): void {
  for (let left = count; left > 0; ) {
    for (const name of fs.readdirSync(from).slice(0, left)) {
      fs.readFileSync(`${from}/${name}`);
      fs.renameSync(`${from}/${name}`, `${to}/${name}`);
      left--;
    }
  }
}

const SPOOL = `
import os, sys, time
mount = int(sys.argv[1])
names = [f"{mount}-{i}" for i in range(100)]
def write(path):
  with open(path, "wb", 0) as f:
    f.write(os.urandom(1000))
    os.fsync(f.fileno())
def deliver(name):
  write("tmp/" + name)
  os.rename("tmp/" + name, "new/" + name)
def consume(left):
  while left:
    for name in os.listdir("new")[:left] or time.sleep(0.002) or []:
      # Two mounts can both succeed in a rename to the same name. See SEMANTICS.md.
      claimed = f"cur/{name}.{mount}"
      try: os.rename("new/" + name, claimed)
      except FileNotFoundError: continue
      with open(claimed, "rb") as f: f.read()
      os.unlink(claimed)
      left -= 1
`;

/** Each mount runs a line of Python. Compare with mounts that have `-o durable=always`. */
const spool = (line: string): Case => onAll('mkdir tmp new cur', `python3 -Sc '${SPOOL}${line}' $1`);

const CASES: Readonly<Record<string, Case>> = {
  'first look at 20 new files (ms)': (a, b) =>
    firstVisitMs(
      (at) => fill(`${a}/${at}`, 20),
      (at) => expectNames(`${b}/${at}`, 20),
    ),
  'first look at a busy directory (ms)': (a, b) =>
    beside('echo $i > "$1/$i"', a, () =>
      firstVisitMs(
        () => undefined,
        () => fs.statSync(b),
      ),
    ),
  'first look into a new tree (ms)': (a, b) => {
    plant(a);
    return elapsedMs(() => expectNames(`${b}/9/99`, 5));
  },
  'ls -lR of a new tree (ms)': (a, b) => {
    plant(a);
    return elapsedMs(() => execFileSync('ls', ['-lR', b], { stdio: 'ignore' }));
  },
  'first change among 20 new files (ms)': (a, b) =>
    firstVisitMs(
      (at) => fill(`${a}/${at}`, 20),
      (at) => fs.unlinkSync(`${b}/${at}/f0`),
    ),
  'first path through a directory after a change (ms)': (a, b) =>
    firstVisitMs(
      (at) => {
        fill(`${a}/${at}/below`, 1);
        fs.statSync(`${b}/${at}/below/f0`);
        fill(`${a}/${at}`, 1);
      },
      (at) => fs.statSync(`${b}/${at}/below/f0`),
    ),
  'writer alone (files/s)': (a) => writeRate(a),
  'writer just after a look (files/s)': (a, b) => {
    fill(a, 20, 'seen');
    execFileSync('ls', ['-l', b], { stdio: 'ignore' });
    return writeRate(a);
  },
  'writer beside ls, 10 a second (files/s)': (a, b) => beside('ls "$1"; sleep 0.1', b, () => writeRate(a)),
  'writer beside ls -l, 10 a second (files/s)': (a, b) =>
    beside('ls -l "$1"; sleep 0.1', b, () => writeRate(a)),
  'writer beside ls -lR of its last tree (files/s)': (a, b) => {
    plant(`${a}/old`);
    return beside('ls -lR "$1"', `${b}/old`, () => writeRate(`${a}/new`));
  },
  'writer beside another one, 5 files a second (files/s)': (a, b) =>
    beside('echo $i > "$1/other$i"; sleep 0.2', b, () => writeRate(a)),
  'one file now and then beside a busy writer (ms)': (a, b) =>
    beside('echo $i > "$1/$i"', a, () =>
      firstVisitMs(
        () => undefined,
        (at) => fill(b, 1, `other${at}-`),
      ),
    ),
  'ls -l of 200 files beside their writer (ms)': (a, b) => {
    fill(a, 200);
    const list = (): unknown => execFileSync('ls', ['-l', b], { stdio: 'ignore' });
    return beside('echo $i > "$1/f0"', a, () => elapsedMs(list));
  },
  'read 200 files beside a log (ms)': readBeside('echo $i >> "$1/log"; sleep 0.005'),
  'read 200 files beside 20 new ones a second (ms)': readBeside('echo $i > "$1/$i"; sleep 0.05'),
  'read 200 files beside a flood of new ones (ms)': readBeside('echo $i > "$1/$i"'),
  'read 200 files beside bursts of 20 new ones (ms)': readBeside(BURST),
  'read 200 files below such a directory (ms)': readBeside('echo $i > "$1/$i"', 'below'),
  'data set beside 2 saves a second (ms)': rereadBeside('echo $i > "$1/t"; mv "$1/t" "$1/s"; sleep 0.5'),
  'data set beside bursts of 20 new ones (ms)': rereadBeside(BURST),
  'data set beside a flood of new ones (ms)': rereadBeside('echo $i > "$1/$i"'),
  'chmod -R of 500 files (ms)': changeTree('chmod -R g+w tree'),
  'find -delete of 500 files (ms)': changeTree('find tree -type f -delete'),
  'cp -al of 500 files (ms)': changeTree('cp -al tree copy'),
  'deep tree of 500 files: chown -R (ms)': changeDeepTree('chown -R 1:1 tree'),
  'deep tree of 500 files: tar x over it (ms)': changeDeepTree('tar xf tree.tar', 'tar cf tree.tar tree'),
  'deep tree of 500 files: rm -rf of a linked copy (ms)': changeDeepTree('rm -rf copy', 'cp -al tree copy'),
  'deep tree of 500 files: rm -rf of the originals (ms)': changeDeepTree('rm -rf tree', 'cp -al tree copy'),
  'other orders: rsync --delete of a deep tree (ms)': changeDeepTree(
    'rsync -r --delete empty/ tree',
    'mkdir empty',
  ),
  'other orders: rm, last name first (ms)': changeTree('find tree -type f | sort -r | xargs rm'),
  'other orders: cat, last name first (ms)': changeTree('find tree -type f | sort -r | xargs cat'),
  'other orders: four rm -r at once (ms)': changeTree('ls -d tree/* | xargs -P4 -n1 rm -r'),
  'other orders: fs.rm of Node.js (ms)': changeTree(`node -e 'fs.promises.rm("tree", { recursive: true })'`),
  'touch 200 files, back and forth six times (ms)': (a, b) => {
    fill(a, 200);
    return backAndForthMs('touch *', a, b);
  },
  'chmod -R of 500 files, back and forth six times (ms)': (a, b) => {
    plant(a);
    return backAndForthMs('chmod -R g+w .', a, b);
  },
  'move 200 directories back, and remove them (ms)': (a, b) => {
    shellMs('mkdir x y; cd x; mkdir $(seq 200)', a);
    shellMs('mv x/* y', b);
    return shellMs('mv y/* x', a) + shellMs('rmdir x/*', b);
  },
  'move and read 200 files (ms)': (a, b) => {
    fill(`${a}/todo`, 200);
    return elapsedMs(() => {
      for (const name of fs.readdirSync(`${b}/todo`)) {
        fs.renameSync(`${b}/todo/${name}`, `${b}/${name}`);
        fs.readFileSync(`${b}/${name}`);
      }
    });
  },
  'take 100 files from a spool while they are delivered (ms)': (a, b) => {
    for (const name of ['tmp', 'new', 'cur']) fs.mkdirSync(`${a}/${name}`);
    const deliver = 'echo $i > "$1/tmp/$i"; mv "$1/tmp/$i" "$1/new/"';
    return beside(deliver, a, () => elapsedMs(() => takeFiles(`${b}/new`, `${b}/cur`, 100)));
  },
  'read 50 files, each as soon as it is written (ms)': (a, b) =>
    elapsedMs(() => {
      for (let i = 0; i < 50; i++) {
        fs.writeFileSync(`${a}/${i}`, CONTENT);
        fs.readFileSync(`${b}/${i}`);
      }
    }),
  'read and remove 50 files, each as soon as it is renamed (ms)': (a, b) =>
    elapsedMs(() => {
      for (let i = 0; i < 50; i++) {
        fs.writeFileSync(`${a}/tmp`, CONTENT);
        fs.renameSync(`${a}/tmp`, `${a}/${i}`);
        fs.readFileSync(`${b}/${i}`);
        fs.unlinkSync(`${b}/${i}`);
      }
    }),
  'all mounts fill a directory each: ls -lR (ms)': async (a, b, more) => {
    await onAll('true', 'mkdir $1; for i in 1 2 3 4 5; do echo $i > $1/$i; done')(a, b, more);
    return shellMs('ls -lR', a);
  },
  'all mounts sync 100 files: one directory (ms)': spool('for n in names: write("new/" + n)'),
  'all mounts sync 100 files: maildir (ms)': spool('for n in names: deliver(n)'),
  'all mounts sync 100 files: maildir, with pauses (ms)': spool(
    'for n in names: deliver(n); time.sleep(0.005)',
  ),
  // It needs an even number of mounts.
  'all mounts sync 100 files: every second mount consumes (ms)': spool(
    'consume(len(names)) if mount % 2 else [deliver(n) for n in names]',
  ),
  ...SIDE_BY_SIDE,
};

const systems = systemsOf(
  positionals,
  '2 or more',
  'looks.js [--rounds N] [--files N] [--only a,b] NAME=DIR,SECOND ...',
);
/** Shared by all cases, as a project folder is. */
const top = `looks-${process.pid}`;
const only = values.only.split(',');
printRow(['case', ...systems.map(({ name }) => name)]);
printRow(['---', ...systems.map(() => '---')]);
// The first thousand files of a mount or server also wait for the compiler of its runtime.
for (const { a, b } of systems) {
  fill(`${a}/${top}/warm`, FILES);
  execFileSync('ls', ['-l', `${b}/${top}/warm`], { stdio: 'ignore' });
}
for (const [at, [name, run]] of Object.entries(CASES).entries()) {
  if (!only.some((part) => name.includes(part))) continue;
  const results = systems.map((): number[] => []);
  for (let round = 0; round < Number(values.rounds); round++) {
    // The order alternates, because the system that follows another finds the servers warm.
    const order = [...systems.entries()];
    for (const [system, { a, b, more }] of round % 2 === 0 ? order : order.reverse()) {
      // Two systems may be mounts of one cluster, with different options.
      const place = `${top}/${at}-${round}-${system}`;
      fs.mkdirSync(`${a}/${place}`, { recursive: true });
      results[system]!.push(
        await run(
          `${a}/${place}`,
          `${b}/${place}`,
          more.map((mount) => `${mount}/${place}`),
        ),
      );
    }
  }
  printRow([name, ...results.map((all) => median(all).toFixed(1))]);
}
for (const { a } of systems) fs.rmSync(`${a}/${top}`, { recursive: true, force: true });
