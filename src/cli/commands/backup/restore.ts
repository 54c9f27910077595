import { BackupError } from '../../../backup/backup-error.ts';
import { chosen, readManifests, shortName } from '../../../backup/manifests.ts';
import { checkContentKey } from '../../../backup/marker.ts';
import { Repository } from '../../../backup/repository.ts';
import { entryAt, Restore, type RestoreComponents } from '../../../backup/restore.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { formatBytes, numbered } from '../../../text/output.ts';
import { atPath, type Session, withFiles } from '../files/session.ts';
import { sumsText } from '../history/restore.ts';
import { jsonOf, report, textOf } from './report.ts';
import { type BackupFlags, markerOf, type Place, withPlace } from './session.ts';

interface RestoreFlags extends BackupFlags {
  readonly backup?: string;
  readonly path?: string;
  readonly to?: string;
}

export const runRestore = (typed: string, flags: RestoreFlags): Promise<void> =>
  withFiles(flags, (session) => withPlace(typed, flags, (place) => restore(place, session, flags)));

async function restore(
  { store, key, signal, bar }: Place,
  { client, owner }: Session,
  flags: RestoreFlags,
): Promise<void> {
  const marker = await markerOf(store);
  checkContentKey(marker, (await client.meta.topology()).contentKey ?? '');
  const backup = chosen(await readManifests(store), flags.backup);
  const repository = await Repository.open(store, marker, key);
  const { path = backup.path, to = path } = flags;
  const [top, names, target] = [
    await namesOf(backup.path),
    await atPath(path, namesOf(path)),
    await atPath(to, namesOf(to)),
  ];
  const isInside = top.every((name, at) => at < names.length && equalBytes(name, names[at]!));
  const entry = isInside ? await entryAt(repository, backup, names.slice(top.length)) : undefined;
  if (entry === undefined) {
    throw new BackupError(`the backup ${shortName(backup.id)} of ${backup.path} does not have ${path}`);
  }
  const total = entry.sums ?? { files: 1, bytes: entry.attr.size };
  const components: RestoreComponents = {
    repository,
    present: client.meta,
    put: (block) => client.blocks.putStored(block),
    squash: client.rights?.squash,
    owner,
    signal,
    onProgress: ({ bytes }) =>
      bar.show(bytes, total.bytes, `${numbered(total.files, 'file')}, ${formatBytes(total.bytes)}`),
  };
  const sums = await atPath(to, new Restore(components, entry, target).run());
  bar.end();
  report(flags, { backup: jsonOf(backup), to: textOfNames(target), ...sums }, [
    `restored ${textOfNames(target)} from the backup ${textOf(backup)}: ${sumsText(sums)}`,
  ]);
}
