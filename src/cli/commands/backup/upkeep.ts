import { chosen, MANIFESTS, readManifests, shortName } from '../../../backup/manifests.ts';
import { prune } from '../../../backup/prune.ts';
import { missingBackups } from '../../../backup/receipts.ts';
import { repair } from '../../../backup/repair.ts';
import { Repository } from '../../../backup/repository.ts';
import { type Verified, verify } from '../../../backup/verify.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { whenText } from '../../../text/local-time.ts';
import {
  formatBytes,
  numbered,
  printJson,
  printLines,
  report,
  table,
  withRest,
} from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { PlaceFlags, PruneFlags, RepairFlags, VerifyFlags } from '../../definitions/backup.ts';
import { manifestsOf } from './chosen-entry.ts';
import { keepingOf } from './keeping.ts';
import { jsonOf, missingText, pathLines, prunedLines, textOf } from './report.ts';
import { markerOf, withPlace } from './session.ts';

/** The commands that need no cluster: list, verify, repair and prune. */

function refuseDamaged(ids: readonly string[]): void {
  if (ids.length > 0) {
    throw new CliError(`damaged, and of no use: the backup ${ids.map(shortName).join(', ')}`);
  }
}

export const runList = (typed: string, flags: PlaceFlags): Promise<void> =>
  withPlace(typed, flags, async (place) => {
    await markerOf(place.store);
    const { backups, unreadable } = await manifestsOf(place);
    const all = backups.map(jsonOf);
    const rows = all.map(({ name, time, path, files, omittedFiles, bytes, holeBytes = 0 }) => [
      name,
      whenText(time),
      printable(path),
      omittedFiles === 0 ? files : `${files}, lacks ${omittedFiles}`,
      formatBytes(bytes - holeBytes),
    ]);
    if (flags.json === true) printJson(all);
    else if (all.length === 0) printLines(['no backup is finished']);
    else printLines(table(['backup', 'as of', 'directory', 'files', 'size'], rows));
    refuseDamaged(unreadable);
  });

export const runVerify = (typed: string, flags: VerifyFlags): Promise<void> =>
  withPlace(typed, flags, async (place) => {
    const { store, key, signal, bar } = place;
    const marker = await markerOf(store);
    const manifests = await readManifests(store);
    const backups = flags.backup === undefined ? manifests.backups : [chosen(manifests, flags.backup)];
    const unreadable = flags.backup === undefined ? manifests.unreadable : [];
    const missing = flags.backup === undefined ? await missingBackups(store, manifests) : [];
    if (backups.length + unreadable.length + missing.length === 0) {
      throw new CliError('no backup is finished');
    }
    const fast = flags.fast === true;
    const onProgress = (bytes: number, total: number): void => bar.show(bytes, total, formatBytes(total));
    const found = await verify(await Repository.open(place, marker, key), backups, {
      fast,
      part: flags.part,
      withUnused: flags.backup === undefined,
      signal,
      onProgress,
    });
    bar.end();
    const { blocks, bytes, damagedBlocks, isNoted, needsRepair } = found;
    const damagedObjects = [...missing.map((id) => `${MANIFESTS}/${id}`), ...found.damagedObjects];
    const affected = found.affected.map(({ backup, ...rest }) => ({ name: shortName(backup.id), ...rest }));
    const unlisted = found.unlistedObjects > 0 && { unlistedObjects: found.unlistedObjects };
    const ok = damagedBlocks + damagedObjects.length + unreadable.length === 0;
    const sum = `${flags.part ? `part ${flags.part.number} of ${flags.part.parts}: ` : ''}${fast ? 'looked for' : 'read'} ${numbered(blocks, 'block')} of ${numbered(backups.length, 'backup')}, in ${formatBytes(bytes)}`;
    report(
      flags,
      { ok, backups: backups.length, blocks, bytes, damagedBlocks, damagedObjects, ...unlisted, affected },
      [
        ...damageLines({ ...found, damagedObjects }),
        ...backups
          .filter(({ omittedFiles }) => omittedFiles > 0)
          .map(
            (backup) =>
              `the backup ${textOf(backup)} was made without ${numbered(backup.omittedFiles, 'file')}; see: ringfs backup ls`,
          ),
        `${sum}${ok ? ': no damage' : ''}`,
      ],
    );
    refuseDamaged(unreadable);
    if (ok) return;
    if (missing.length > 0) throw new CliError(missingText(missing));
    const rebuild = 'rebuild the index with: ringfs backup repair';
    if (damagedBlocks === 0) throw new CliError('an index is damaged; all files can still be read', rebuild);
    const resend = isNoted
      ? 'the next backup sends again what the cluster still has'
      : 'run this with a key that may write, so that the next backup sends them again';
    throw new CliError(
      `${numbered(damagedBlocks, 'block is', 'blocks are')} missing or damaged`,
      needsRepair ? rebuild : resend,
    );
  });

const damageLines = ({ damagedObjects, unlistedObjects, affected }: Verified): string[] => [
  ...withRest(
    damagedObjects.map((name) => `missing or damaged: ${name}`),
    damagedObjects.length + unlistedObjects,
  ),
  ...affected.flatMap((each) => pathLines(`the backup ${textOf(each.backup)} lacks parts of`, each)),
];

export const runRepair = (typed: string, flags: RepairFlags): Promise<void> =>
  withPlace(typed, flags, async (place) => {
    const { dryRun = false } = flags;
    const repaired = await repair({ ...place, marker: await markerOf(place.store) }, dryRun);
    const { foundBlocks, removedIndexes, lostBlocks } = repaired;
    report(flags, { ...repaired, dryRun }, [
      ...repaired.forgottenBackups.map(
        (id) => `${dryRun ? 'would give' : 'gave'} up the missing backup ${shortName(id)}`,
      ),
      ...removedIndexes.map((name) => `${dryRun ? 'would replace' : 'replaced'} the damaged ${name}`),
      `${dryRun ? 'would add' : 'added'} ${numbered(foundBlocks, 'block')} to the index`,
    ]);
    if (lostBlocks === 0) return refuseDamaged(repaired.lostBackups);
    throw new CliError(
      `${numbered(lostBlocks, 'block is', 'blocks are')} in no bundle`,
      'ringfs backup verify names the files; the next backup sends again what the cluster still has',
    );
  });

export async function runPrune(typed: string, flags: PruneFlags): Promise<void> {
  const { dryRun = false } = flags;
  const keeping = keepingOf(flags);
  if (keeping === undefined) {
    throw usageError(
      'say what stays, with --keep or --keep-within',
      'or name a rotation, such as --keep-daily 7',
    );
  }
  await withPlace(typed, flags, async (place) => {
    const pruned = await prune({ ...place, marker: await markerOf(place.store) }, keeping, dryRun);
    report(
      flags,
      { ...pruned, removed: pruned.removed.map(jsonOf), dryRun },
      prunedLines(pruned, dryRun ? 'would delete' : 'deleted'),
    );
  });
}
