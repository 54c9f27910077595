import { O_RDONLY } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import { pick } from '../harness/pick.ts';
import { Violation } from '../harness/world.ts';
import type { Process, Program } from './process.ts';

/** Inline, in one block, or in several. */
const contentOf = (random: Random, number: number): string =>
  `${number},`.repeat(1 + random.below(pick(random, [4, 60])));

/**
 * Processes replace the file by a rename. Readers find one whole version. It is not one that a
 * synced save had replaced before.
 */
export function saves(): Program {
  let clock = 0;
  /** When each content was synced under the name. A failed save may take effect at any time. */
  const syncedAt = new Map([['', 0]]);
  /** The latest start of a synced save. */
  let newest = 0;
  const check = (content: string, since: number): void => {
    const at = syncedAt.get(content);
    if (at === undefined) throw new Violation('torn', content);
    if (at < since) throw new Violation('lost', `${content} is there after save ${since}`);
  };
  return {
    name: 'saved',
    async step(process) {
      if (process.reads()) {
        const since = newest;
        await process.open('saved', O_RDONLY);
        const content = await process.read();
        return check(content, process.mayHaveCopy ? 0 : since);
      }
      const start = ++clock;
      const content = contentOf(process.random, start);
      syncedAt.set(content, Number.POSITIVE_INFINITY);
      await process.deliver(`tmp-${start}`, content, 'saved');
      if (process.random.below(3) === 0) return;
      await process.syncDirectory();
      syncedAt.set(content, ++clock);
      newest = Math.max(newest, start);
    },
    end: ({ content }) => check(content, newest),
  };
}

/** Processes deliver jobs, and claim them by a rename. Each is whole, and is claimed once. */
export function spool(): Program {
  const contents: string[] = [];
  const delivered = new Set<string>();
  const claimed = new Set<string>();
  const take = async (process: Process): Promise<void> => {
    const job = (await process.list()).find((name) => /^job-\d+$/.test(name));
    const mine = `${job}-of-${process.id}`;
    if (job === undefined || !(await process.rename(job, mine))) return;
    await process.syncDirectory();
    if (claimed.has(job)) throw new Violation('exclusion', `${job} is claimed twice`);
    claimed.add(job);
    await process.open(mine, O_RDONLY);
    const content = await process.read();
    if (content !== contents[Number(job.slice(4))]) throw new Violation('torn', `${job} has ${content}`);
  };
  return {
    name: 'spool',
    async step(process) {
      if (process.reads() || process.random.below(3) === 0) return await take(process);
      const number = contents.length;
      contents.push(contentOf(process.random, number));
      await process.deliver(`tmp-${number}`, contents[number]!, `job-${number}`);
      delivered.add(contents[number]!);
    },
    end({ others }) {
      for (const content of delivered) if (!others.includes(content)) throw new Violation('lost', content);
    },
  };
}
