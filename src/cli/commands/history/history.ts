import type { DeletedFile, FileVersion } from '../../../client/files/history/versions.ts';
import { rootedPath } from '../../../client/files/tree-path.ts';
import { CliError } from '../../../text/cli-error.ts';
import { whenText } from '../../../text/local-time.ts';
import { formatBytes, numbered, plainTable, printJson, write } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import type { HistoryFlags } from '../../definitions/history.ts';
import { authorText, fileJson } from '../files/file-format.ts';
import { treePathText } from '../files/paths.ts';
import { quoted, withHistory } from './session.ts';

/** Of a directory, people want the deleted names. Each change of an entry is a version of it. */
const DIRECTORY_VERSIONS_DEFAULT = 10;
const LIMIT_DEFAULT = 50;
/** Deleted names come in their order. So many are read to find the newest ones. */
const DELETED_READ_MIN = 2_000;

export async function runHistory(typed: string, flags: HistoryFlags): Promise<void> {
  await withHistory(typed, flags, {}, async ({ history, treePath, isKeyless }) => {
    const path = treePathText(await treePath(typed));
    const limit = flags.limit ?? LIMIT_DEFAULT;
    const all = await first(history.versions(path), limit + 1);
    if (all.length === 0) {
      throw new CliError(
        printable(`${path}: it does not exist, and neither history nor a snapshot has it`),
        isKeyless === true
          ? 'without a key, you see only what your rights allowed then and allow now; an administrator may find more'
          : 'a path is one of the tree, or of a mount; for the time that history keeps, see: ringfs retention list',
      );
    }
    const isDirectory = all[0]?.type === 'directory';
    const versions = all.slice(0, isDirectory ? (flags.limit ?? DIRECTORY_VERSIONS_DEFAULT) : limit);
    const lost = isDirectory ? await first(history.deleted(path), Math.max(limit + 1, DELETED_READ_MIN)) : [];
    const deleted = lost.toSorted((a, b) => Number(b.time ?? 0) - Number(a.time ?? 0)).slice(0, limit);
    const more = all.length > versions.length || lost.length > deleted.length;
    if (flags.json === true) {
      const ofName = (each: DeletedFile) => ({ path: each.pathText, ...versionJson(each.pathText, each) });
      printJson({
        path,
        versions: versions.map((each) => versionJson(path, each)),
        deleted: deleted.map(ofName),
        more,
      });
      return;
    }
    await write(`${historyLines(typed, versions, deleted, rootedPath(path).length === 0).join('\n')}\n`);
    if (more) warn('there is more; see it with a higher --limit');
  });
}

async function first<T>(items: AsyncIterable<T>, count: number): Promise<T[]> {
  const taken: T[] = [];
  for await (const item of items) if (taken.push(item) === count) break;
  return taken;
}

function versionJson(path: string, version: FileVersion): object {
  const { event, type, time = null, at = null, snapshots, current, info } = version;
  const { client = null, key = null, uid = null } = version;
  return {
    event,
    type,
    time,
    client,
    key,
    uid,
    at,
    snapshots,
    current,
    file: info ? fileJson(path, info) : null,
  };
}

/** The commands have the path as the user has typed it. */
export function historyLines(
  typed: string,
  versions: readonly FileVersion[],
  deleted: readonly DeletedFile[],
  isRoot = false,
): string[] {
  const exists = versions[0]?.current === true;
  const path = quoted(typed);
  const commandFor = ({ event, current, at }: FileVersion, place: number): string => {
    if (current) return '';
    if (event !== 'version') return place === 0 && at !== undefined ? `ringfs undelete ${path}` : '';
    // The root cannot be replaced.
    if (isRoot) return `ringfs restore ${path} --at ${at} --to //restored`;
    return `ringfs restore ${path} --at ${at}${exists ? ' --replace' : ''}`;
  };
  const rows = versions.map((each, place) => [...cellsOf(each), whatOf(each), commandFor(each, place)]);
  const lines = [...plainTable(['when', 'who', 'size', 'what', 'to get it back'], rows)];
  if (deleted.length > 0) {
    const lost = deleted.map((each) => [
      ...cellsOf(each),
      `${each.event} ${each.name}${each.type === 'directory' ? '/' : ''}`,
      wayBack(each, `${typed.replace(/\/+$/, '')}/${each.name}`),
    ]);
    lines.push('', ...plainTable(['when', 'who', 'size', 'gone from it', 'to get it back'], lost));
  }
  return lines.map((line) => line.trimEnd());
}

function wayBack({ event, at }: DeletedFile, path: string): string {
  if (event === 'moved') return 'not deleted: it has got another name or place';
  return at === undefined ? 'not kept' : `ringfs undelete ${quoted(path)}`;
}

function cellsOf(version: FileVersion): string[] {
  const { event, type, time, info } = version;
  const entries = event === 'version' ? numbered(info?.size ?? 0, 'entry', 'entries') : '';
  const size = type === 'directory' ? entries : info === undefined ? '' : formatBytes(info.size);
  return [time === undefined ? '?' : whenText(time), authorText(version) || '?', size];
}

function whatOf({ event, current, snapshots, info }: FileVersion): string {
  if (event !== 'version') return info === undefined ? `${event}, last version not kept` : event;
  const more = snapshots.length > 1 ? ` and ${snapshots.length - 1} more` : '';
  return `${current ? 'current' : 'version'}${snapshots.length === 0 ? '' : `, in ${snapshots[0]}${more}`}`;
}
