import { CliError } from '../../../text/cli-error.ts';
import { numbered } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { treePathText } from './paths.ts';
import { type FileFlags, type Session, withFiles } from './session.ts';

export interface ListingSession extends Session {
  readonly onGap: (path: Uint8Array) => void;
}

/**
 * `withFiles` for a command that lists the past. It names each file whose version is gone, goes
 * on, and throws CliError in the end.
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
  await withFiles(flags, (session) => work({ ...session, onGap }));
  if (gaps > 0) {
    throw new CliError(`left out ${numbered(gaps, 'file')}`, 'for other versions, see: ringfs history PATH');
  }
}
