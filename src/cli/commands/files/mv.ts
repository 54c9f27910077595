import { withFiles } from '../../../admin/file-session.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { MvFlags } from '../../definitions/files.ts';
import { isDirectory } from './cluster-files.ts';
import { atPath, errandsOf, forEachPath, nameTaken } from './paths.ts';

/** Renames. Each rename is atomic, whatever the size of the tree. */
export async function runMv(first: string, paths: readonly string[], flags: MvFlags): Promise<void> {
  const target = paths.at(-1)!;
  await withFiles(flags, async ({ files }) => {
    const errands = errandsOf(
      [first, ...paths.slice(0, -1)],
      target,
      await atPath(target, isDirectory(files, target)),
    );
    const targets = new Map(errands.map(({ from, to }) => [from, to]));
    const movedTo = new Map<string, string>();
    await forEachPath([...targets.keys()], async (from) => {
      const to = targets.get(from)!;
      if (to === '') throw new CliError(`${from} is the root of the tree, which cannot be moved`);
      const earlier = movedTo.get(to);
      if (earlier !== undefined) throw new CliError(printable(`${from}: ${nameTaken(earlier)}`));
      await files.rename(from, to, { noReplace: !flags.clobber });
      movedTo.set(to, from);
    });
  });
}
