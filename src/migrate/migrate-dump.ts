import { existsSync } from 'node:fs';
import { OLD_ROWS_FORMAT } from '../admin/old-release.ts';
import { defined } from '../base/assert.ts';
import { readCluster } from '../core/namespace/read.ts';
import { readDumpParts, writeDumpFile } from '../daemon/maintenance/dump-file.ts';
import type { SnapshotHeader } from '../gen/ringfs/v1/raft.ts';
import type { KvStore } from '../ports/kv-store.ts';
import { encodeDump } from '../server/meta/maintenance/dump-format.ts';
import { copyRows, readDumpHeader } from '../server/meta/maintenance/load-dump.ts';
import { encodeSnapshot } from '../server/meta/raft/snapshot-stream.ts';
import { CliError } from '../text/cli-error.ts';
import { newRows } from './new-rows.ts';
import { serverDirectories } from './old-directory.ts';
import { joinSurveys, type Survey, surveyOf } from './survey.ts';
import { surveyDirectory } from './survey-directory.ts';
import type { VerifiedRows } from './verify-rows.ts';
import { ALL_KEYS, type OnProgress, Workspace } from './workspace.ts';

export interface DumpOptions {
  readonly dump: string;
  readonly out: string;
  /** Absolute. A directory with blocks of the cluster, before or after its migration. */
  readonly data: string | undefined;
  /** Files with the surveys of other servers. */
  readonly surveys: readonly string[];
  readonly acceptLoss: boolean;
  readonly onProgress: OnProgress;
}

/** Writes a dump of this release from an old one. Throws CliError, MaintenanceError. */
export async function migrateDump(options: DumpOptions): Promise<VerifiedRows> {
  const { dump, out, data, acceptLoss, onProgress } = options;
  if (existsSync(out)) throw new CliError(`${out} exists`, 'a dump is not overwritten: name another file');
  return await Workspace.run(`${out}.scratch`, async (workspace) => {
    const old = await workspace.newStore();
    const header = await readOldDump(dump, old);
    const local: Survey[] = [];
    for (const dir of data === undefined ? [] : serverDirectories(data)) {
      local.push(surveyOf(dir, await surveyDirectory(dir, workspace, onProgress)));
    }
    const surveys = await joinSurveys(header.clusterId, local, options.surveys);
    const { rows, ...verified } = await newRows(old, surveys, acceptLoss, workspace);
    // The hash in the old header is that of the old rows.
    const meta = { ...defined(header.meta, 'checked with the header'), stateHash: undefined };
    await writeDumpFile(out, encodeDump(encodeSnapshot({ ...header, meta }, rows.scan(ALL_KEYS))));
    return verified;
  });
}

async function readOldDump(file: string, rows: KvStore): Promise<SnapshotHeader> {
  const parts = readDumpParts(file);
  try {
    const header = await readDumpHeader(parts);
    await copyRows(parts, rows);
    if ((await readCluster(rows))?.formatVersion === OLD_ROWS_FORMAT) return header;
    throw new CliError(`${file} needs no migration`, 'load it as it is: ringfs meta load');
  } finally {
    await parts.return?.();
  }
}
