import { spawnSync } from 'node:child_process';
import type { Setup } from '../../compare/results.ts';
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

export function versionOf({ versionCommand: [program, ...args] }: Recipe): string {
  const { stdout, stderr } = spawnSync(program, args, { encoding: 'utf8' });
  return /\d+(\.\d+)+/.exec(`${stdout}${stderr}`)?.[0] ?? 'unknown';
}
