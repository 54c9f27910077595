/** Two models of SQLite. In both, the lock of one file also protects a file beside it. */
import { FsError } from '../../../src/base/errno.ts';
import { O_CREAT, O_RDWR } from '../../../src/base/posix.ts';
import { Violation } from '../harness/world.ts';
import type { Process, Program } from './process.ts';

/** Adds `mark` to the database, durably. Returns the content before that. */
type Transaction = (locked: Process, beside: Process, mark: string) => Promise<string>;

/** Each transaction finds all those that had succeeded before it began. */
function database(transaction: Transaction): Program {
  const committed: string[] = [];
  let begun = 0;
  const check = (content: string, marks: readonly string[]): void => {
    const lost = marks.filter((mark) => !content.includes(mark));
    if (lost.length > 0) throw new Violation('lost', `the transactions ${lost.join('')} are gone`);
  };
  return {
    name: 'database',
    flags: O_RDWR,
    async step(process) {
      const beside = process.secondDescriptor();
      const mark = `<${++begun}>`;
      const before = [...committed];
      try {
        await process.lock('write', false);
        check(await transaction(process, beside, mark), before);
        // SQLite reports success whatever the unlock returns.
        committed.push(mark);
        await process.lock('unlock', false);
      } catch (error) {
        await process.exit();
        // After a lost lock, the next holder may have made or removed the second file.
        const isRace = error instanceof FsError && ['ENOENT', 'EEXIST'].includes(error.code);
        throw isRace ? new FsError('EIO') : error;
      } finally {
        await beside.exit();
      }
    },
    end: ({ content, others }) => check(content + others.join(''), committed),
  };
}

const JOURNAL = 'database-journal';
const SIZE_DIGITS = 6;

/** The journal has the old size of the database. With `!` it is hot, and is rolled back. */
export const rollbackJournal = (): Program =>
  database(async (file, journal, mark) => {
    if (await journal.exists(JOURNAL)) {
      await journal.open(JOURNAL, O_RDWR);
      const left = await journal.read();
      await journal.exit();
      if (/^\d+!$/.test(left)) {
        await file.truncate(Number.parseInt(left, 10));
        await file.fsync();
        await file.unlink(JOURNAL);
      }
    }
    const found = await file.read();
    await journal.open(JOURNAL, O_RDWR | O_CREAT);
    await journal.write(0, `${found.length}`.padStart(SIZE_DIGITS, '0'));
    // synchronous=FULL, or NORMAL.
    if (file.random.below(2) === 0) await journal.fsync();
    await journal.write(SIZE_DIGITS, '!');
    await journal.fsync();
    await file.write(found.length, mark);
    await file.fsync();
    await journal.exit();
    await file.unlink(JOURNAL);
    await file.syncDirectory();
    return found;
  });

/** The locked file is the index, which each opener rewrites. The data is in the log. */
export const writeAheadLog = (): Program =>
  database(async (index, log, mark) => {
    await index.write(0, 'index');
    await index.mayFlush();
    await log.open('database-wal', O_RDWR | O_CREAT);
    const found = await log.read();
    await log.write(found.length, mark + ' '.repeat(log.random.below(8) === 0 ? 100 : 0));
    await log.fsync();
    return found;
  });
