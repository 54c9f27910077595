import { KIB } from '../../../base/limits.ts';
import { JsonList, numbered, write } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { warn } from '../../../text/terminal-text.ts';
import type { DuFlags } from '../../definitions/files.ts';
import { nameBytes, shortBytes } from './file-format.ts';
import { type ListingSession, withGaps } from './gaps.ts';
import { forEachPath, treePathText } from './paths.ts';

export async function runDu(paths: readonly string[], flags: DuFlags): Promise<void> {
  await withGaps(flags, async (session) => {
    using bar = new ProgressBar({ quiet: flags.json, delayMs: PROGRESS_DELAY_MS });
    const list = flags.json === true ? new JsonList() : undefined;
    await forEachPath(paths.length === 0 ? ['/'] : paths, (path) => measure(session, path, flags, bar, list));
    await list?.end();
  });
}

async function measure(
  { files, skipping }: ListingSession,
  path: string,
  flags: DuFlags,
  bar: ProgressBar,
  list: JsonList | undefined,
): Promise<void> {
  const apparent = flags.apparentSize === true || flags.bytes === true;
  const usages = files.usages(path, {
    maxDepth: flags.summarize === true ? 0 : flags.maxDepth,
    all: flags.all,
    ...skipping,
    onProgress: (seen) => bar.show(0, 0, numbered(seen, 'entry', 'entries')),
    onSilentClients: (count) =>
      warn(`the sums may lack the last changes of ${numbered(count, 'silent mount')}; see: ringfs sessions`),
  });
  for await (const usage of usages) {
    const bytes = apparent ? usage.apparentBytes : usage.bytes;
    if (list === undefined) await write(lineOf(usage.path, bytes, flags));
    else {
      await list.add({
        path: treePathText(usage.path),
        bytes,
        files: usage.files,
        directories: usage.directories,
      });
    }
  }
}

function lineOf(path: Uint8Array, bytes: number, flags: DuFlags): Uint8Array {
  const size =
    flags.human === true ? shortBytes(bytes) : String(flags.bytes === true ? bytes : Math.ceil(bytes / KIB));
  const name = path.length === 0 ? Buffer.from('/') : nameBytes(path);
  return Buffer.concat([Buffer.from(`${size}\t`), name, Buffer.from('\n')]);
}
