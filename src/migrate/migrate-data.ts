import path from 'node:path';
import { clusterDirectoryOf, kindOf } from '../admin/old-release.ts';
import { storedIdentity } from '../daemon/server/identity.ts';
import { CliError } from '../text/cli-error.ts';
import { buildDirectory, needsMetadata } from './new-directory.ts';
import { serverDirectories, whileLocked } from './old-directory.ts';
import { type OldServer, readOldServer } from './old-server.ts';
import { makePlan, type Plan, type PlanOptions } from './plan.ts';
import { joinSurveys, surveyOf } from './survey.ts';
import { BACKUP, STAGING, switchAll } from './switch.ts';
import { discardStaging, elsewhere, inPlace, type Target } from './target.ts';
import { type OnProgress, Workspace } from './workspace.ts';

export interface MigrateOptions extends PlanOptions {
  /** Absolute. The data directory of a server, or of `ringfs up`. */
  readonly data: string;
  /** Absolute. Undefined: the new data replaces the old. */
  readonly to: string | undefined;
  /** Files with the surveys of other servers. */
  readonly surveys: readonly string[];
  readonly onProgress: OnProgress;
}

export interface MigratedServer {
  readonly id: string;
  readonly blocks: number;
  /** Copies that were damaged or incomplete, and were left out. */
  readonly badCopies: number;
  /** Why its own metadata was not usable. It has got that of another server. */
  readonly damage: string | undefined;
}

export interface Migrated {
  /** `finished`: an interrupted run had only renames left. `current`: there was nothing to do. */
  readonly outcome: 'migrated' | 'finished' | 'current';
  readonly servers: readonly MigratedServer[];
  /** Undefined if the servers have no metadata. */
  readonly metadata: Omit<Plan, 'rows' | 'rowsDigest'> | undefined;
  /** Where the old data is now. */
  readonly oldData: readonly string[];
}

const SCRATCH = `${STAGING}.scratch`;

/**
 * Converts data directories of the old release. The old files are never changed, and keep their
 * names until all new data is verified. It may be killed at any time, and run again.
 * Throws CliError.
 */
export async function migrateData(options: MigrateOptions): Promise<Migrated> {
  const { data, to, onProgress } = options;
  const cluster = clusterDirectoryOf(data);
  const all = serverDirectories(data);
  const backups = (dirs: readonly string[]): string[] => dirs.map((dir) => path.join(dir, BACKUP));
  if (all.some((dir) => kindOf(dir) === 'switching')) {
    if (to !== undefined) {
      throw new CliError(
        `the new data is in ${data} already, and only renames are left`,
        'run the command without --to',
      );
    }
    const unfinished = cluster === undefined ? all : serverDirectories(cluster);
    await whileLocked(unfinished, async () => {
      await switchAll(unfinished, onProgress);
      await discardStaging(unfinished);
    });
    return { outcome: 'finished', servers: [], metadata: undefined, oldData: backups(unfinished) };
  }
  const dirs = all.filter((dir) => kindOf(dir) === 'old');
  const current = all.filter((dir) => !dirs.includes(dir));
  // Throws if the directory is damaged, or of a later release.
  current.forEach(storedIdentity);
  if (dirs.length === 0) {
    if (to !== undefined) throw new CliError(`${data} needs no migration`, 'use it as it is, or copy it');
    await discardStaging(current);
    return { outcome: 'current', servers: [], metadata: undefined, oldData: [] };
  }
  if (cluster !== undefined && options.surveys.length === 0) {
    throw new CliError(`${data} is one server of ringfs up`, `migrate all: ringfs migrate --data ${cluster}`);
  }
  const target = to === undefined ? inPlace(data, dirs) : elsewhere(data, dirs, to);
  return await whileLocked(dirs, async () => {
    await target.prepare();
    const built = await stage(dirs, target, options).catch(async (error: unknown) => {
      // A full disk gets its space back.
      await discardStaging(dirs.map(target.dirOf));
      throw error;
    });
    await target.finish(onProgress);
    return { outcome: 'migrated', ...built, oldData: to === undefined ? backups(dirs) : [data] };
  });
}

/** Writes and verifies the new data of all servers. */
function stage(
  dirs: readonly string[],
  target: Target,
  options: MigrateOptions,
): Promise<Pick<Migrated, 'servers' | 'metadata'>> {
  const { onProgress } = options;
  return Workspace.run(path.join(target.root, SCRATCH), async (workspace) => {
    const servers: OldServer[] = [];
    for (const dir of dirs) servers.push(await readOldServer(dir, workspace, onProgress));
    const local = servers.map((server) => surveyOf(server.dir, server));
    const surveys = await joinSurveys(servers[0]!.identity.clusterId, local, options.surveys);
    const plan = servers.some(needsMetadata) ? await makePlan(surveys, options, workspace) : undefined;
    for (const server of servers) {
      await buildDirectory(path.join(target.dirOf(server.dir), STAGING), server, plan, onProgress);
    }
    return { servers: servers.map(summaryOf), metadata: plan && withoutRows(plan) };
  });
}

const withoutRows = ({ rows: _rows, rowsDigest: _digest, ...rest }: Plan): Migrated['metadata'] => rest;

const summaryOf = ({ head, blocks }: OldServer): MigratedServer => ({
  id: head.serverId,
  blocks: head.blocks,
  badCopies: blocks.badRecords,
  damage: head.damage,
});
