import { withFiles } from '../../../admin/file-session.ts';
import { FsError } from '../../../base/errno.ts';
import type { FileChange } from '../../../client/files/changes.ts';
import type { Files } from '../../../client/files/files.ts';
import { CliError } from '../../../text/cli-error.ts';
import { whenText } from '../../../text/local-time.ts';
import { write } from '../../../text/output.ts';
import { jsonText, printable, warn } from '../../../text/terminal-text.ts';
import { abortedAfter, stopSignal } from '../../../text/until-signal.ts';
import type { WatchFlags } from '../../definitions/history.ts';
import { authorText } from './file-format.ts';
import { treePathOf } from './path-argument.ts';
import { pathError } from './paths.ts';

/** With --json, a quiet path gets a line with a newer cursor this often. */
const CURSOR_INTERVAL_MS = 60_000;

/** Without --once, ends at a signal. Throws CliError. */
export async function runWatch(typed: string, flags: WatchFlags): Promise<void> {
  await withFiles(flags, async (session) => {
    const path = await treePathOf(session, typed);
    const signal = abortedAfter(stopSignal());
    const output = new ChangeOutput(flags.json === true);
    try {
      await follow(session.files, path, flags, output, signal);
    } catch (thrown) {
      if (thrown !== signal.reason) throw withAdvice(path, thrown);
    }
    await output.end();
    if (signal.aborted && flags.once === true) throw new CliError('stopped before the last change');
  });
}

async function follow(
  files: Files,
  path: string,
  { since, once }: WatchFlags,
  output: ChangeOutput,
  signal: AbortSignal,
): Promise<void> {
  if (!(await files.exists(path, { signal }))) warn(`${path} does not exist now; it is watched all the same`);
  const onCursor = (cursor: string): Promise<void> => output.reached(cursor);
  for await (const change of files.changes.watch(path, { since, follow: !once, onCursor, signal })) {
    await output.add(change);
  }
}

/** A refusal has its advice after a semicolon. */
function withAdvice(path: string, thrown: unknown): unknown {
  const [problem, advice] = thrown instanceof FsError ? thrown.reason.split('; ') : [];
  if (problem === undefined || advice === undefined) return pathError(path, thrown);
  return new CliError(printable(problem), printable(advice));
}

/** Prints changes, and cursors that come after all printed changes. */
class ChangeOutput {
  readonly #isJson: boolean;
  #cursor: string | undefined;
  #toldMs = Number.NEGATIVE_INFINITY;

  constructor(isJson: boolean) {
    this.#isJson = isJson;
  }

  async add(change: FileChange): Promise<void> {
    await write(`${this.#isJson ? jsonText(changeJson(change)) : changeLine(change)}\n`);
    this.#cursor = change.cursor;
  }

  async reached(cursor: string): Promise<void> {
    this.#cursor = cursor;
    if (this.#isJson && performance.now() - this.#toldMs >= CURSOR_INTERVAL_MS) await this.#tell();
  }

  async end(): Promise<void> {
    if (this.#cursor === undefined) return;
    if (this.#isJson) await this.#tell();
    else warn(`to go on from here, add: --since ${this.#cursor}`);
  }

  async #tell(): Promise<void> {
    this.#toldMs = performance.now();
    await write(`${jsonText({ type: 'cursor', cursor: this.#cursor })}\n`);
  }
}

function changeJson(change: FileChange): object {
  const { type, pathText: path, fromText: from, fileType, ino, withEntries, time, cursor } = change;
  const { client = null, key = null, uid = null, at = null } = change;
  return { type, path, from, fileType, ino, withEntries, time, at, client, key, uid, cursor };
}

/** Names are masked also in a pipe, because a line feed in one would look like another change. */
export function changeLine(change: FileChange): string {
  const { type, pathText, fromText, fileType } = change;
  // As --at, the time of a removal must still find the file.
  const time = type === 'remove' ? change.time : (change.at ?? change.time);
  const end = fileType === 'directory' && pathText !== '/' ? '/' : '';
  const from = fromText === undefined ? '' : `${fromText} ${type === 'exchange' ? '<->' : '->'} `;
  const author = authorText(change);
  const by = author === '' ? '' : `  (${author})`;
  return printable(`${whenText(time)}  ${type.padEnd(10)}  ${from}${pathText}${end}${by}`);
}
