import { type FileFlags, type Session, withFiles } from '../../../admin/file-session.ts';
import type { WalkOptions } from '../../../client/files/walk-tree.ts';
import { CliError } from '../../../text/cli-error.ts';
import { numbered } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { treePathText } from './paths.ts';

export interface ListingSession extends Session {
  /** For the options of a walk. */
  readonly skipping: Pick<WalkOptions, 'onGap' | 'onDenied'>;
}

/**
 * `withFiles` for a command that walks. It names each file whose version is gone and each directory
 * that it may not list, goes on, and throws CliError in the end.
 */
export async function withGaps(
  flags: FileFlags,
  work: (session: ListingSession) => Promise<void>,
): Promise<void> {
  let gaps = 0;
  const onGap = (path: Uint8Array): void => {
    gaps++;
    warn(printable(`${treePathText(path)}: this version was purged or not kept`));
  };
  let denied = 0;
  const onDenied = (path: Uint8Array): void => {
    denied++;
    warn(printable(`${treePathText(path)}: permission denied`));
  };
  await withFiles(flags, (session) => work({ ...session, skipping: { onGap, onDenied } }));
  if (denied > 0) {
    throw new CliError(`left out the entries of ${numbered(denied, 'directory', 'directories')}`);
  }
  if (gaps > 0) {
    throw new CliError(`left out ${numbered(gaps, 'file')}`, 'for other versions, see: ringfs history PATH');
  }
}
