import { withKeylessHistory } from '../../../../mount/keyless/keyless-history.ts';
import { type FileFlags, type Hints, messageOf, withFiles } from '../../../admin/file-session.ts';
import { FsError } from '../../../base/errno.ts';
import type { History } from '../../../client/files/history/history.ts';
import { NoDirectory } from '../../../client/files/history/restoring.ts';
import { GapsError } from '../../../client/tree/restore/survey.ts';
import { WHEN_EXAMPLES } from '../../../core/namespace/history/when.ts';
import { historyOf } from '../../../library/history.ts';
import { KeyRefused } from '../../../ports/key-refused.ts';
import { NoSuchSnapshot } from '../../../ports/snapshots.ts';
import { CliError } from '../../../text/cli-error.ts';
import { numbered, withRest } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { keylessMount, OWN_RIGHTS, treePathThrough } from '../../keyless.ts';
import { treePathOf } from '../files/path-argument.ts';

export interface HistorySession {
  readonly history: History;
  /** The user cannot run commands that need a key. */
  readonly isKeyless?: boolean;
  /** The path of the tree for an argument. Throws CliError. */
  treePath(typed: string): Promise<string>;
}

/** Gaps that an error names. The option --json of a run with --skip-missing has more. */
const GAPS_SHOWN_MAX = 20;

/** Runs `work` with the past of the user's cluster. Throws CliError. */
export function withKeyedHistory(
  flags: FileFlags,
  hints: Hints,
  work: (session: HistorySession) => Promise<void>,
): Promise<void> {
  // Here --at names the source, and the connection shows the present.
  const { at: _, ...ofCluster } = flags;
  return withFiles(ofCluster, async (session) => {
    const treePath = (typed: string): Promise<string> => treePathOf(session, typed);
    try {
      await work({ history: historyOf(session.client, session.owner), treePath });
    } catch (error) {
      throw explained(error, hints);
    }
  });
}

const KEYLESS_HINTS: Hints = {
  EACCES: `${OWN_RIGHTS}; an administrator can run it with a key`,
  EPERM: `${OWN_RIGHTS}; name another place with --to`,
  EDQUOT:
    'a copy counts in full; remove files first; for your limits, see: ringfs quota get, in that directory',
  EOPNOTSUPP: 'an administrator can run this command with a key',
  EXDEV:
    'without a key, name paths in one mount; for a copy elsewhere, use cp and the hidden directory .snapshots',
};

/**
 * `withKeyedHistory` for a command about the path `typed`. Without a key, it works through a mount,
 * with the rights of the user.
 */
export async function withHistory(
  typed: string,
  flags: FileFlags,
  hints: Hints,
  work: (session: HistorySession) => Promise<void>,
): Promise<void> {
  const mount = await keylessMount(flags, typed);
  if (mount === undefined) return await withKeyedHistory(flags, hints, work);
  const treePath = (each: string): Promise<string> => treePathThrough(mount, each);
  try {
    const others = await withKeylessHistory(mount, await treePath(typed), (history) =>
      work({ history, treePath, isKeyless: true }),
    );
    const copies = numbered(others, 'copy has', 'copies have');
    if (others > 0) warn(`${copies} another owner or group than before, because only root gives files away`);
  } catch (error) {
    const told = explained(error, { ...hints, ...KEYLESS_HINTS }, true);
    throw told instanceof FsError ? new CliError(messageOf(told)) : told;
  } finally {
    mount.close();
  }
}

function explained(error: unknown, hints: Hints, isKeyless = false): unknown {
  if (!(error instanceof FsError) || error.code === 'ETIMEDOUT' || error instanceof KeyRefused) return error;
  const message = messageOf(error);
  if (error instanceof NoSuchSnapshot) {
    const see = isKeyless ? 'ls .snapshots' : 'ringfs snapshot list';
    return new CliError(message, `see: ${see}; a time is written like ${WHEN_EXAMPLES}`);
  }
  if (error instanceof NoDirectory) {
    const local = isKeyless ? 'use cp and the hidden directory .snapshots' : 'see: ringfs get --help';
    return new CliError(message, `the copy is made in the cluster; for one on this machine, ${local}`);
  }
  return error instanceof GapsError
    ? gapsError(error, hints.ENODATA)
    : new CliError(message, hints[error.code]);
}

const SKIP_MISSING = 'choose another time, or leave them out with --skip-missing';

/** `hint` is for a copy whose only file is missing. */
export function gapsError(error: GapsError, hint?: string, advice = SKIP_MISSING): CliError {
  const message = messageOf(error);
  if (error.gaps.paths[0] === error.path) return new CliError(message, hint);
  return new CliError([`${message}:`, ...gapLines(error.gaps)].join('\n  '), advice);
}

export function gapLines({ count, paths }: GapsError['gaps']): string[] {
  return withRest(paths.slice(0, GAPS_SHOWN_MAX).map(printable), count);
}

/** A path as an argument of a command that the user can copy into a shell. */
export function quoted(path: string): string {
  const word = path.startsWith('-') ? `./${path}` : path;
  if (printable(word) !== word) {
    const escaped = (char: string): string =>
      [...Buffer.from(char)].map((byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
    return `$'${word.replace(/[^\w ./-]/gu, escaped)}'`;
  }
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

export const seeHistory = (typed: string): string => printable(`see: ringfs history ${quoted(typed)}`);
