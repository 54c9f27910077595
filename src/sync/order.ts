import { unreachable } from '../base/assert.ts';
import { getOrInsert } from '../base/get-or-insert.ts';
import { isGitObject, repositoryOf } from './git.ts';
import type { Step } from './plan.ts';

/** More than any path has: names have at least one byte and a slash. */
const DEPTH_MAX = 10_000;

/** New things come before old ones go, so a run that ends early leaves too much, not too little. */
const PHASES = [
  'make directories',
  'move',
  'transfer',
  // Refs and the index of a repository name objects, which must be there.
  'transfer what names git objects',
  'remove files',
  'remove directories',
  'step aside',
  // A directory may become read-only.
  'set modes of directories',
] as const;

const rankIn = (phase: (typeof PHASES)[number], within = 0): number =>
  PHASES.indexOf(phase) * (DEPTH_MAX + 1) + within;

/** Steps of one group do not depend on each other. The groups run one after another. */
export function inOrder(steps: Iterable<Step>, repositories: ReadonlySet<string>): Step[][] {
  const groups = new Map<number, Step[]>();
  for (const step of steps) getOrInsert(groups, rankOf(step, repositories), () => []).push(step);
  return [...groups].sort(([a], [b]) => a - b).map(([, group]) => group);
}

/** Directories are made from the top down, and removed from the bottom up. */
function rankOf(step: Step, repositories: ReadonlySet<string>): number {
  const depth = Math.min(step.path.split('/').length, DEPTH_MAX);
  const late = repositoryOf(step.path, repositories) !== undefined && !isGitObject(step.path, repositories);
  const transfer = rankIn(late ? 'transfer what names git objects' : 'transfer');
  switch (step.action) {
    case 'upload':
    case 'download': {
      const { type } = step.action === 'upload' ? step.local : step.remote;
      return type === 'directory' ? rankIn('make directories', depth) : transfer;
    }
    case 'remove-local':
    case 'remove-remote': {
      const { type } = step.action === 'remove-local' ? step.local : step.remote;
      return type === 'directory' ? rankIn('remove directories', DEPTH_MAX - depth) : rankIn('remove files');
    }
    case 'move-local':
    case 'move-remote':
      return rankIn('move');
    case 'step-aside':
      return rankIn('step aside');
    case 'reconcile':
    case 'forget':
      return transfer;
    case 'record':
      return step.local.type === 'directory' ? rankIn('set modes of directories') : transfer;
    default:
      return unreachable(step);
  }
}
