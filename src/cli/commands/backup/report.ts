import { type Backup, shortName, timeOf } from '../../../backup/manifests.ts';
import type { Pruned } from '../../../backup/prune.ts';
import type { BackupSums } from '../../../gen/ringfs/v1/backup.ts';
import { formatBytes, numbered, printJson } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';
import { whenText } from '../history/session.ts';

export interface BackupJson extends BackupSums {
  readonly name: string;
  readonly time: Date;
  readonly path: string;
}

export const jsonOf = (backup: Backup): BackupJson => ({
  name: shortName(backup.id),
  time: new Date(timeOf(backup)),
  path: backup.path,
  ...(backup.sums ?? { files: 0, directories: 0, bytes: 0 }),
});

export const textOf = (backup: Backup): string =>
  `${shortName(backup.id)} of ${backup.path} as of ${whenText(new Date(timeOf(backup)))}`;

export const prunedText = ({ removed, kept, bytes }: Pruned, verb = 'deleted'): string =>
  `${verb} ${numbered(removed.length, 'backup')}; ${kept} left, in ${formatBytes(bytes)}`;

export function report(
  { json }: { readonly json?: boolean },
  value: unknown,
  lines: readonly string[],
): void {
  if (json === true) printJson(value);
  else process.stdout.write(`${lines.map(printable).join('\n')}\n`);
}
