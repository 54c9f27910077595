import { O_RDWR } from '../../../src/base/posix.ts';
import { Violation } from '../harness/world.ts';
import type { Process, Program } from './process.ts';

/** The time between a lock and its release. */
interface Section {
  readonly isWriter: boolean;
  /** The content at its start. */
  found?: string;
  /** The content at its end. Absent if a call has failed. */
  left?: string;
}

const OFFSET_MAX = 150;

const withText = (content: string, at: number, text: string): string =>
  content.slice(0, at).padEnd(at, '\0') + text + content.slice(at + text.length);

/** Makes one change, and returns the new content. */
async function edit(process: Process, content: string, mark: string): Promise<string> {
  const { random } = process;
  const at = random.below(OFFSET_MAX);
  const text = mark.repeat(1 + random.below(random.below(4) === 0 ? 30 : 2));
  const within = content.slice(at, at + text.length);
  switch (random.below(10)) {
    case 0:
      await process.truncate(at);
      return content.slice(0, at).padEnd(at, '\0');
    case 1:
      await process.punch(at, text.length);
      return within === '' ? content : withText(content, at, '\0'.repeat(within.length));
    case 2:
      await process.copy(at, at + text.length, text.length);
      return within === '' ? content : withText(content, at + text.length, within);
    case 3:
      await process.write(0, text, { append: true });
      return content + text;
    case 4:
      await process.fsync();
      return content;
    case 5:
      await process.mount.pause(random.below(1_000));
      return content;
    default:
      await process.write(at, text);
      return withText(content, at, text);
  }
}

/**
 * Processes edit the file under a lock. Each finds what the last one has left. A section with an
 * error may leave any content, also by a replay, until another section has changed the file.
 */
export function editor(flock: boolean): Program {
  const sections: Section[] = [];
  const hold = async (process: Process): Promise<void> => {
    const section: Section = { isWriter: !process.reads() };
    await process.lock(section.isWriter ? 'write' : 'read', flock);
    const mark = `${sections.push(section)},`;
    section.found = await process.read();
    let content = section.found;
    for (let edits = section.isWriter ? 1 + process.random.below(4) : 0; edits > 0; edits--) {
      content = await edit(process, content, mark);
    }
    await process.lock('unlock', flock);
    section.left = content;
  };
  return {
    name: 'document',
    flags: O_RDWR,
    step: (process) =>
      hold(process).catch(async (error: unknown) => {
        await process.exit();
        throw error;
      }),
    end({ content }) {
      let expected: string | undefined = '';
      sections.push({ isWriter: false, found: content, left: content });
      for (const [at, { isWriter, found, left }] of sections.entries()) {
        if (left !== undefined && expected !== undefined && found !== expected) {
          throw new Violation('exclusion', `section ${at + 1}: ${JSON.stringify({ found, expected })}`);
        }
        if (isWriter && left !== found) expected = left;
      }
    },
  };
}
