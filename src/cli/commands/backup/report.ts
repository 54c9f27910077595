import type { NoBase } from '../../../backup/base.ts';
import { type Backup, shortName, timeOf } from '../../../backup/manifests.ts';
import type { PathList } from '../../../backup/path-list.ts';
import type { Pruned } from '../../../backup/prune.ts';
import { whenText } from '../../../text/local-time.ts';
import { formatBytes, numbered, withRest } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';

export const jsonOf = (backup: Backup) => ({
  name: shortName(backup.id),
  time: new Date(timeOf(backup)),
  path: backup.path,
  omittedFiles: backup.omittedFiles,
  hasSettings: backup.settingsDigest !== undefined,
  ...(backup.sums ?? { files: 0, directories: 0, bytes: 0 }),
});

export const textOf = (backup: Backup): string =>
  `${shortName(backup.id)} of ${backup.path} as of ${whenText(new Date(timeOf(backup)))}`;

export const prunedLines = ({ removed, kept, spared, bytes }: Pruned, verb = 'deleted'): string[] => [
  ...removed.map((backup) => `  ${textOf(backup)}`),
  ...(spared === 0
    ? []
    : [
        `spared ${numbered(spared, 'backup')}: the later ones are of another cluster, empty, incomplete or old themselves; --force spares none`,
      ]),
  `${verb} ${numbered(removed.length, 'backup')}; ${kept} left, in ${formatBytes(bytes)}`,
];

export const missingText = (ids: readonly string[]): string =>
  `${numbered(ids.length, 'backup is', 'backups are')} missing: ${ids.map(shortName).join(', ')}\n  put the files of backups/ back, or accept the loss with: ringfs backup repair`;

const NO_BASE: Readonly<Record<NoBase, string>> = {
  first: 'the place has no earlier backup of this directory from this cluster',
  untrimmed: 'the last backup has bytes of other files',
  damaged: 'the last backup is damaged; see: ringfs backup verify',
  incomplete: 'the last backup lacks files',
  unmarked:
    'the cluster cannot tell what has changed since the last backup; if this repeats, see: ringfs cluster upgrade --dry-run',
};

export const noBaseText = (reason: NoBase): string =>
  `this backup had no base, so it has read the whole tree\n  ${NO_BASE[reason]}`;

export const OMITTED = 'the backup lacks files that were unreadable or purged when it was made';

/** None for an empty list. */
export const pathLines = (title: string, { count, paths }: PathList): string[] =>
  count === 0 ? [] : [`${title}:`, ...withRest(paths, count).map((line) => `  ${printable(line)}`)];

export const pathsText = (title: string, list: PathList): string => pathLines(title, list).join('\n');
