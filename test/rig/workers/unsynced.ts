import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { emit, type Inbox } from './emit.ts';

const PAUSE_MS = 10;

/** Up to 400 kB, so that content travels inline, in packs and in blocks. */
const contentOf = (n: number): string => `${n} `.repeat(n % 50 === 0 ? 80_000 : 1 + (n % 700));

/**
 * Saves numbered files into a directory of its own, and never syncs. A file whose saving fails is
 * saved again. In the end, it acknowledges their number.
 */
export async function saver(directory: string, name: string, inbox: Inbox): Promise<void> {
  const own = path.join(directory, name);
  await mkdir(own);
  let saved = 0;
  while (!inbox.ended) {
    try {
      await writeFile(path.join(own, 'next'), contentOf(saved));
      await rename(path.join(own, 'next'), path.join(own, `${saved}`));
      saved++;
    } catch (error) {
      emit({ kind: 'failed', what: 'save', ms: 0, error: String(error) });
    }
    await sleep(PAUSE_MS);
  }
  emit({ kind: 'acknowledged', key: name, value: `${saved}` });
}

/**
 * `wanted` is `NAME:COUNT`. Lists the directory of that saver, and throws unless it has the first
 * COUNT files.
 */
export async function saved(directory: string, wanted: string): Promise<void> {
  const [name = '', count = ''] = wanted.split(':');
  const conflict = (await readdir(path.join(directory, name))).find((entry) => entry.includes('conflict'));
  if (conflict !== undefined) throw new Error(`${conflict} has no reason`);
  for (let n = 0; n < Number(count); n++) {
    const content = await readFile(path.join(directory, name, `${n}`), 'utf8');
    if (content !== contentOf(n)) throw new Error(`file ${n} has other content`);
  }
}
