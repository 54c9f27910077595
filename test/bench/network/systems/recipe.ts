import { spawnSync } from 'node:child_process';
import type { Setup } from '../../compare/results.ts';
import type { Access, Part } from '../../interfaces/row.ts';
import type { Site } from '../site.ts';

/** How to run a system with three storage servers, two copies, and two separate mounts. */
export interface Recipe {
  readonly name: string;
  /** The system is skipped if one of these is not on the PATH. */
  readonly programs: readonly string[];
  readonly versionCommand: readonly [string, ...string[]];
  /** Must describe what `start` configures. */
  readonly setup: Setup;
  /** The mounts may still be starting when this returns. */
  start(site: Site): Promise<void>;
}

/** How to run a system for the rows of the interfaces. */
export interface Service extends Pick<Recipe, 'name' | 'programs' | 'versionCommand'> {
  /** What is on a disk when the system answers a write. */
  readonly syncs: string;
  /** An older release lacks an option that the rows use, and is skipped. */
  readonly oldestVersion?: string;
  /** The system is ready when this returns. Only RingFS has parts. */
  start(site: Site, parts: ReadonlySet<Part>): Promise<Access>;
}

export function versionOf({ versionCommand: [program, ...args] }: Pick<Recipe, 'versionCommand'>): string {
  const { stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
  return /\d+(\.\d+)+/.exec(`${stdout}${stderr}`)?.[0] ?? 'unknown';
}
