/** What the machine has, and whether that is enough for a run. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import * as os from 'node:os';
import path from 'node:path';
import { MIB } from '../../../src/base/limits.ts';
import type { Machine } from '../compare/results.ts';
import { ALL_ROWS } from '../interfaces/plan.ts';
import type { Options } from './options.ts';
import { PEERS } from './systems/peers.ts';
import type { Recipe } from './systems/recipe.ts';

const PROGRAMS = ['ip', 'unshare', 'nsenter', 'findmnt', 'git', 'sqlite3', 'unzip', '/usr/bin/python3'];

export const missingPrograms = (programs: readonly string[]): string[] =>
  programs.filter((program) =>
    (process.env['PATH'] ?? '').split(':').every((folder) => !fs.existsSync(path.resolve(folder, program))),
  );

/** Says so if the system is skipped. */
export function isInstalled({ name, programs }: Pick<Recipe, 'name' | 'programs'>): boolean {
  const missing = missingPrograms(programs);
  if (missing.length > 0) console.error(`${name} is skipped; not found: ${missing.join(', ')}`);
  return missing.length === 0;
}

/** An upper estimate: a row has up to two peers, and each system keeps two copies. */
function rowsMib({ rows, others }: Options): number {
  if (rows === undefined) return 0;
  const large = ALL_ROWS.filter(({ name, unit }) => unit === 'MiB' && rows.names.includes(name));
  const roundMib = large.length * rows.mib + (rows.names.length * rows.files) / 100;
  return 2 * (3 + others.length) * rows.rounds * roundMib;
}

/** An upper estimate: the cases keep their files, in two copies, and a mount may cache a third. */
function neededMib({ passes: [{ settings, cases }], peers, others }: Options): number {
  const { rounds, mib, scale } = settings;
  const installed = peers.filter((key) => missingPrograms(PEERS[key]!.programs).length === 0);
  const systems = 1 + installed.length + others.length;
  const hasStreams = cases.some(({ group }) => group === 'bytes' || group === 'latency');
  return (2 * systems + 1) * rounds * ((hasStreams ? 6.5 * mib : mib) + 1200 * scale);
}

/** Throws what the user must change. */
export function checkMachine(options: Options): void {
  if (process.geteuid?.() !== 0) throw new Error('namespaces and mounts need root');
  const missing = missingPrograms([...PROGRAMS, ...options.others]);
  missing.push(
    ...['/dev/net/tun', '/dev/fuse', '/usr/include/stdio.h'].filter((file) => !fs.existsSync(file)),
  );
  if (missing.length > 0) throw new Error(`not found: ${missing.join(', ')}`);
  const { bavail, bsize } = fs.statfsSync(options.directory);
  const mib = Math.max(options.hasCases ? neededMib(options) : 0, rowsMib(options));
  if (bavail * bsize < mib * MIB) {
    const gib = Math.ceil(mib / 1024);
    throw new Error(
      `the run needs ${gib} GiB in ${options.directory}; change --directory, --mib or --rounds`,
    );
  }
}

export const describeMachine = (scratch: string): Machine => ({
  processor: os.cpus()[0]!.model.replace(/\((R|TM)\)/g, ''),
  cores: os.availableParallelism(),
  hasShaInstructions: /\b(sha_ni|sha2)\b/.test(fs.readFileSync('/proc/cpuinfo', 'utf8')),
  memoryGib: Math.round(os.totalmem() / MIB / 1024),
  fileSystem: execFileSync('findmnt', ['-nfo', 'FSTYPE', '-T', scratch], { encoding: 'utf8' }).trim(),
  linux: os.release().split('.', 2).join('.'),
  node: process.versions.node,
});
