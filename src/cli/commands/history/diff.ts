import { textOf } from '../../../client/files/file-info.ts';
import type { Difference } from '../../../client/files/history/compare-trees.ts';
import { CliError } from '../../../text/cli-error.ts';
import { JsonList, numbered, write } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { DiffFlags } from '../../definitions/history.ts';
import { fileJson } from '../files/file-format.ts';
import { gapLines, seeHistory, withHistory } from './session.ts';

export async function runDiff(typed: string, flags: DiffFlags): Promise<void> {
  await withHistory(
    typed,
    flags,
    { ENOENT: seeHistory(typed), ENODATA: seeHistory(typed) },
    async ({ history, treePath }) => {
      const closed = new Set<string>();
      const onClosed = (path: Uint8Array): void => void closed.add(textOf(path) || '/');
      const differences = await history.diff(await treePath(typed), {
        from: flags.from,
        to: flags.to,
        onClosed,
      });
      const list = flags.json === true ? new JsonList() : undefined;
      for (const each of differences) {
        await (list?.add(differenceJson(each)) ?? write(`${differenceLine(each)}\n`));
      }
      await list?.end();
      if (closed.size === 0) return;
      const lines = gapLines({ count: closed.size, paths: [...closed] });
      const what = numbered(closed.size, 'directory', 'directories');
      throw new CliError([`did not compare ${what} that you may not list:`, ...lines].join('\n  '));
    },
  );
}

function differenceJson({
  change,
  type,
  pathText: path,
  fromText: from,
  aspects,
  before,
  after,
}: Difference): object {
  const files = {
    before: before ? fileJson(from ?? path, before) : null,
    after: after ? fileJson(path, after) : null,
  };
  return { change, type, path, from: from ?? null, aspects, ...files };
}

/** Names are masked also in a pipe, because a line feed in one would look like another line. */
export function differenceLine({ change, type, pathText, fromText, aspects }: Difference): string {
  const end = type === 'directory' && pathText !== '/' ? '/' : '';
  const from = fromText === undefined ? '' : `${fromText}${end} -> `;
  const shown = aspects.includes('content') ? aspects.filter((aspect) => aspect !== 'mtime') : aspects;
  const what = shown.map((aspect) => (aspect === 'unknown' ? 'a version was not kept' : aspect)).join(', ');
  return printable(`${change.padEnd(7)}  ${from}${pathText}${end}${what === '' ? '' : `  (${what})`}`);
}
