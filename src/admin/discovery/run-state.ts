import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import * as z from 'zod';
import type { ReadableVersions } from '../../base/format-version.ts';
import { LockHeld, lockFile } from '../../io/folder/lock-file.ts';
import { isDiskFull } from '../../io/os/disk-usage.ts';
import { processState } from '../../io/os/process-state.ts';
import { borrowFromReserve } from '../../io/os/reserve-file.ts';
import { writeStateFileSync } from '../../io/os/state-file.ts';
import { CliError } from '../../text/cli-error.ts';
import { problemsOf, refuseVersion } from '../../text/json-file.ts';
import { clusterRefusal, migrationRefusal } from '../old-release.ts';
import { isRingfsProcess, otherDataOf } from './processes.ts';

/**
 * Files of `ringfs up` in its data directory. cluster.json has the cluster, run.json its processes.
 */

const FORMAT = 1;
const VERSIONS: ReadableVersions = { oldest: 1, newest: FORMAT };

const serverSchema = z.strictObject({
  id: z.string(),
  address: z.string(),
  /** The server has no metadata. */
  blocksOnly: z.boolean().optional(),
  /** The server was added to the cluster after the first start. */
  joins: z.boolean().optional(),
});
export type LocalServer = z.infer<typeof serverSchema>;

const clusterSchema = z.strictObject({
  format: z.number(),
  clusterId: z.string(),
  replicas: z.number().int().positive(),
  servers: z.array(serverSchema).nonempty(),
});
export type ClusterFile = z.infer<typeof clusterSchema>;

const runSchema = z.strictObject({
  pid: z.number().int().positive(),
  mount: z.string(),
  mountPid: z.number().int().nonnegative(),
  gatewayPid: z.number().int().nonnegative().optional(),
  driver: z.string(),
  /** The processes have no keys. */
  insecure: z.boolean().optional(),
  servers: z.array(
    z.strictObject({ id: z.string(), address: z.string(), pid: z.number().int().nonnegative() }),
  ),
  /** Start time of each process by its id, see ProcessState. Empty on systems without /proc. */
  startTicks: z.record(z.string(), z.number()),
});
export type RunFile = z.infer<typeof runSchema>;

const clusterPath = (data: string): string => path.join(data, 'cluster.json');
const runPath = (data: string): string => path.join(data, 'run.json');

const ADVICE = 'restore it from a backup, or use another --data directory';

function readJson<T>(file: string, schema: z.ZodType<T>, advice = ADVICE): T | undefined {
  if (!existsSync(file)) return undefined;
  try {
    const raw: unknown = JSON.parse(readFileSync(file, 'utf8'));
    refuseVersion(file, raw, VERSIONS);
    return schema.parse(raw);
  } catch (error) {
    throw error instanceof CliError
      ? error
      : new CliError(`${file} is damaged: ${problemsOf(error)}`, advice);
  }
}

function writeJson(file: string, value: unknown): void {
  mkdirSync(path.dirname(file), { recursive: true });
  withReserve(path.dirname(file), () => writeStateFileSync(file, `${JSON.stringify(value, null, 2)}\n`));
}

function withReserve<T>(data: string, write: () => T): T {
  try {
    return write();
  } catch (error) {
    // The servers release their reserve only once they run.
    if (!isDiskFull(error) || !borrowFromReserve(data)) throw error;
    return write();
  }
}

/**
 * Keeps a second `ringfs up` out of `data` until run.json does so. Returns the function that
 * releases the lock. Throws CliError.
 */
export function lockStart(data: string): () => void {
  mkdirSync(data, { recursive: true });
  try {
    return withReserve(data, () => lockFile(path.join(data, 'start.lock')));
  } catch (error) {
    if (!(error instanceof LockHeld)) throw error;
    throw new CliError(
      `another ringfs up is starting in ${data} (process ${error.pid})`,
      'use its cluster, or another --data directory',
    );
  }
}

export const readCluster = (data: string): ClusterFile | undefined =>
  readJson(clusterPath(data), clusterSchema);
export const writeCluster = (data: string, cluster: Omit<ClusterFile, 'format'>): void =>
  writeJson(clusterPath(data), { format: FORMAT, ...cluster });
/** Undefined also in a copy of a directory whose cluster runs: those processes are not its own. */
export function readRun(data: string): RunFile | undefined {
  const run = readJson(runPath(data), runSchema, 'delete it once none of its processes is running');
  if (run === undefined) return undefined;
  const isCopy = runningProcesses(run).some((pid) => {
    // The log of `ringfs up` itself can be anywhere.
    const original = pid === run.pid ? undefined : otherDataOf(pid, data);
    return original !== undefined && existsSync(runPath(original));
  });
  return isCopy ? undefined : run;
}
export function writeRun(data: string, run: Omit<RunFile, 'startTicks'>): void {
  const startTicks: Record<string, number> = {};
  for (const pid of pidsOf(run)) {
    const ticks = processState(pid)?.startTicks;
    if (ticks !== undefined) startTicks[pid] = ticks;
  }
  writeJson(runPath(data), { ...run, startTicks });
}
export const removeRun = (data: string): void => rmSync(runPath(data), { force: true });

function pidsOf(run: Omit<RunFile, 'startTicks'>): readonly number[] {
  const { pid, mountPid, gatewayPid = 0, servers } = run;
  return [pid, mountPid, gatewayPid, ...servers.map((server) => server.pid)].filter((id) => id > 0);
}

/** The recorded processes that are still running. */
export function runningProcesses(run: RunFile): readonly number[] {
  return pidsOf(run).filter((pid) => isRingfsProcess(pid, run.startTicks[pid]));
}

/** Running servers of the cluster in `data`, or its recorded ones. Throws CliError with `hint`. */
export function serversIn(
  data: string,
  hint: string,
): readonly { readonly id: string; readonly address: string }[] {
  const dir = path.resolve(data);
  const run = readRun(dir);
  const servers = run?.servers ?? readCluster(dir)?.servers;
  // Servers of the old release can be asked while they run.
  const runs = run !== undefined && runningProcesses(run).length > 0;
  const unmigrated = runs ? undefined : (clusterRefusal(dir, servers ?? []) ?? migrationRefusal(dir));
  if (unmigrated !== undefined) throw unmigrated;
  if (servers === undefined) throw new CliError(`there is no cluster in ${dir}`, hint);
  return servers;
}
