import { existsSync } from 'node:fs';
import path from 'node:path';
import { DEFAULT_DATA } from '../../admin/discovery/cluster-choice.ts';
import { withAdvice } from '../../daemon/maintenance/stopped-server.ts';
import { type Migrated, migrateData } from '../../migrate/migrate-data.ts';
import { migrateDump } from '../../migrate/migrate-dump.ts';
import { surveyToFile } from '../../migrate/survey-directory.ts';
import type { VerifiedRows } from '../../migrate/verify-rows.ts';
import type { OnProgress } from '../../migrate/workspace.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { formatBytes, numbered, report } from '../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../text/progress-bar.ts';
import type { MigrateFlags } from '../definitions/meta.ts';

interface Report {
  readonly json: object;
  readonly lines: readonly string[];
}

/** `ringfs migrate`. Throws CliError. */
export async function runMigrate(flags: MigrateFlags): Promise<void> {
  const bar = new ProgressBar({ quiet: flags.json, lines: true, delayMs: PROGRESS_DELAY_MS });
  const done = new Map<string, number>();
  const onProgress: OnProgress = (what, bytes) => {
    done.set(what, (done.get(what) ?? 0) + bytes);
    if (bytes > 0) bar.show(0, 0, `${what}: ${formatBytes(done.get(what)!)}`);
  };
  const { json, lines } = await withAdvice(() => run(flags, onProgress).catch(explainFullDisk)).finally(() =>
    bar.end(),
  );
  report(flags, json, lines);
}

async function run(flags: MigrateFlags, onProgress: OnProgress): Promise<Report> {
  const { survey, dump, out, to, with: surveys = [], without = [], acceptLoss = false } = flags;
  const data = path.resolve(flags.data ?? DEFAULT_DATA);
  if ((dump === undefined) !== (out === undefined)) {
    throw usageError('--dump and --out go together', 'see: ringfs migrate --help');
  }
  if (survey === '-' || out === '-' || surveys.includes('-')) {
    throw usageError('only --dump can be standard input', 'name a file');
  }
  if (survey !== undefined) {
    const { serverId, blocks, end, damage } = await surveyToFile(data, survey, onProgress);
    const metadata = end === undefined ? 'no metadata' : `metadata up to entry ${end.index}`;
    return {
      json: { survey, id: serverId, blocks, index: end?.index, damage },
      lines: [
        `wrote ${survey}: server ${serverId}, ${numbered(blocks, 'block')}, ${metadata}`,
        ...(damage === undefined ? [] : [`its metadata is damaged: ${damage}`]),
      ],
    };
  }
  if (dump !== undefined && out !== undefined) {
    const hasBlocks = flags.data !== undefined || (surveys.length === 0 && existsSync(data));
    const rows = await migrateDump({
      dump,
      out,
      data: hasBlocks ? data : undefined,
      surveys,
      acceptLoss,
      onProgress,
    });
    return {
      json: { out, ...rows },
      lines: [`wrote ${out}: ${numbered(rows.inodes, 'inode')}`, ...lossLines(rows)],
    };
  }
  const target = to === undefined ? undefined : path.resolve(to);
  const migrated = await migrateData({ data, to: target, surveys, without, acceptLoss, onProgress });
  return { json: { data: target ?? data, ...migrated }, lines: linesOf(target ?? data, migrated) };
}

function linesOf(data: string, { outcome, servers, metadata, oldData }: Migrated): string[] {
  if (outcome === 'current') return [`${data} needs no migration`];
  const lines = servers.map(({ id, blocks, badCopies, damage }) =>
    [
      `${id}: ${numbered(blocks, 'block')} converted and read back`,
      ...(badCopies > 0
        ? [`left out ${numbered(badCopies, 'copy', 'copies')} that were damaged or incomplete`]
        : []),
      ...(damage === undefined ? [] : [`its own metadata was replaced: ${damage}`]),
    ].join('; '),
  );
  if (metadata !== undefined) {
    const { inodes, from, fingerprint } = metadata;
    lines.push(
      `metadata: ${numbered(inodes, 'inode')} from ${from}; fingerprint ${fingerprint}, the same for all servers`,
      ...lossLines(metadata),
    );
  }
  return [
    ...lines,
    `migrated ${data}; start it as before`,
    `the old data is kept; delete it when you no longer want to go back: ${oldData.join(' ')}`,
  ];
}

function lossLines({ lostBlocks, findings, losses }: VerifiedRows): string[] {
  if (lostBlocks + findings === 0) return [];
  return [
    `accepted ${numbered(lostBlocks, 'lost block')} and ${numbered(findings, 'contradiction')}; ringfs fsck lists them all:`,
    ...losses.map((loss) => `  ${loss}`),
  ];
}

function explainFullDisk(error: unknown): never {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code !== 'ENOSPC' && code !== 'EDQUOT' && code !== 'no-space') throw error;
  throw new CliError(
    `the disk is full, and the old data is unchanged (${message})`,
    'the new data needs as much room as the old, and a reserve: free space and run the command again, or add --to DIR on another disk',
  );
}
