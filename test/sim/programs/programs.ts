import { O_APPEND, O_RDWR } from '../../../src/base/posix.ts';
import { Violation } from '../harness/world.ts';
import { rollbackJournal, writeAheadLog } from './databases.ts';
import type { Program } from './process.ts';
import { editor } from './under-locks.ts';
import { saves, spool } from './with-names.ts';

export interface Setting {
  readonly processes: number;
  /** Whether a session has ended with a commit in flight. SEMANTICS.md promises less then. */
  hasUnknownOutcome(): boolean;
}

const DIGITS = 6;
const digitsOf = (value: number): string => String(value).padStart(DIGITS, '0');
const numberAt = (content: string, at: number): number =>
  Number(content.slice(at, at + DIGITS).replaceAll('\0', '0'));

/** Each line is in the log once, whole, and after the earlier lines of its process. */
function log(): Program {
  const written: string[] = [];
  const synced: string[] = [];
  let lines = 0;
  const check = (content: string, expected: readonly string[]): void => {
    if (!/^(<\d+:\d+ *>)*$/.test(content)) throw new Violation('torn', content);
    const last = new Map<string, number>();
    for (const [line, writer, number] of content.matchAll(/<(\d+):(\d+)/g)) {
      if (Number(number) <= (last.get(writer!) ?? 0)) throw new Violation('repeated', `${line} in the log`);
      last.set(writer!, Number(number));
    }
    const missing = expected.find((line) => !content.includes(line));
    if (missing !== undefined) throw new Violation('lost', `${missing} of the log`);
  };
  return {
    name: 'log',
    flags: O_RDWR | O_APPEND,
    async step(process) {
      const { random } = process;
      if (process.reads()) {
        const expected = [...synced];
        return check(await process.read(), process.mayHaveCopy ? [] : expected);
      }
      const line = `<${process.id}:${++lines}${' '.repeat(random.below(random.below(6) === 0 ? 90 : 6))}>`;
      await process.write(0, line);
      written.push(line);
      if (random.below(2) === 0) return await process.mayFlush();
      await process.fsync();
      synced.push(line);
    },
    end({ content, others }) {
      const uncopied = written.filter((line) => !others.some((copy) => copy.includes(line)));
      check(content, [...synced, ...uncopied]);
    },
  };
}

/** All processes append the same byte, so the content does not tell whose append has arrived. */
function tally(setting: Setting): Program {
  let count = 0;
  return {
    name: 'tally',
    flags: O_RDWR | O_APPEND,
    async step(process) {
      await process.write(0, '+');
      count++;
      await (process.random.below(2) === 0 ? process.fsync() : process.mayFlush());
    },
    end({ content: { length }, others }) {
      if (length > count) throw new Violation('repeated', `${length} marks instead of ${count}`);
      if (length === count || others.length > 0 || setting.hasUnknownOutcome()) return;
      throw new Violation('lost', `${length} marks instead of ${count}`);
    },
  };
}

/** Each process raises the numbers in its own pages. These lie between holes and other pages. */
function pages({ processes }: Setting): Program {
  const stride = DIGITS + 1;
  const written = new Map<number, number>();
  const synced = new Map<number, number>();
  let count = 0;
  const check = (versions: readonly string[], expected: Iterable<[number, number]>): void => {
    for (const [at, value] of expected) {
      const found = Math.max(...versions.map((content) => numberAt(content, at)));
      if (!(found >= value)) throw new Violation('lost', `the page at ${at} has ${found}, not ${value}`);
    }
  };
  return {
    name: 'pages',
    flags: O_RDWR,
    async step(process) {
      const { random, id } = process;
      if (process.reads()) {
        const expected = [...synced];
        return check([await process.read()], process.mayHaveCopy ? [] : expected);
      }
      const offsets = Array.from(
        { length: 1 + random.below(6) },
        () => (random.below(8) * processes + id) * stride,
      );
      const value = ++count;
      for (const at of offsets) {
        await process.write(at, digitsOf(value));
        written.set(at, value);
      }
      if (random.below(2) === 0) return await process.mayFlush();
      await process.fsync();
      for (const at of offsets) synced.set(at, value);
    },
    end({ content, others }) {
      check([content], synced);
      check([content, ...others], written);
    },
  };
}

/** The number in the file says which process raises it next. A write that is repeated lowers it. */
function token(setting: Setting): Program {
  let [written, synced] = [0, 0];
  const check = (value: number, expected: number): void => {
    if (value >= expected || setting.hasUnknownOutcome()) return;
    throw new Violation('repeated', `the token is back at ${value}, after ${expected}`);
  };
  return {
    name: 'token',
    flags: O_RDWR,
    async step(process) {
      // A mount shows its own write until it knows the outcome of the commit.
      const expected = process.mount.vfs.stats().dirtyBytes > 0 ? 0 : synced;
      const value = numberAt(await process.read(), 0);
      if (process.mayHaveCopy) return;
      check(value, expected);
      if (value !== written || value % setting.processes !== process.id) return;
      await process.write(0, digitsOf(value + 1));
      written++;
      await process.fsync();
      synced = Math.max(synced, value + 1);
    },
    end: ({ content }) => check(numberAt(content, 0), synced),
  };
}

export const PROGRAM_KINDS: readonly ((setting: Setting) => Program)[] = [
  log,
  tally,
  pages,
  token,
  () => editor(true),
  () => editor(false),
  saves,
  spool,
  rollbackJournal,
  writeAheadLog,
];
