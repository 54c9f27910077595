/** What a sync must know of git to leave a repository usable (gitrepository-layout(5)). */

import { conflictName } from '../base/conflict-name.ts';
import { childOf, parentOf } from './entries.ts';

/** Also true of bare repositories and of those of submodules. `has` tests for an entry. */
export const isGitDirectory = (path: string, has: (name: string) => boolean): boolean =>
  `/${path}`.endsWith('/.git') || (has('HEAD') && has('objects') && has('refs'));

/** The nearest of `repositories` above the path. */
export function repositoryOf(path: string, repositories: ReadonlySet<string>): string | undefined {
  if (repositories.size === 0) return undefined;
  for (let at = parentOf(path); ; at = parentOf(at)) {
    if (repositories.has(at)) return at;
    if (at === '') return undefined;
  }
}

/** The path within its repository, such as `refs/heads/main`. Empty outside of one. */
function inRepository(path: string, repositories: ReadonlySet<string>): string {
  const repository = repositoryOf(path, repositories);
  return repository === undefined ? '' : path.slice(childOf(repository, '').length);
}

export const isGitObject = (path: string, repositories: ReadonlySet<string>): boolean =>
  inRepository(path, repositories).startsWith('objects/');

const TEMPORARY = /\.lock$|^gc\.pid$|^objects\/(?:.*\/)?(?:tmp_|\.tmp-)[^/]*$/;

/** Locks and incomplete files of a running git. On another machine, a lock would stop its git. */
export const isGitTemporary = (path: string, repositories: ReadonlySet<string>): boolean =>
  repositories.size > 0 && TEMPORARY.test(inRepository(path, repositories));

const REF_OR_LOG = /^(?:worktrees\/[^/]+\/)?(?:refs|logs)\//;

/** Stands in the name of each ref that a conflict has made. */
export const REF_CONFLICT = '-conflict-';

export const isRefCopy = (path: string): boolean =>
  new RegExp(`\\.git/(?:.*/)?refs/.*${REF_CONFLICT}`).test(path);

/**
 * The name of a conflict copy. Git takes each file below `refs` and `logs` for a ref, and fails on
 * a name with spaces. So there the copy is a valid ref, which keeps its commits. Below `objects`,
 * git accepts no other name, so the copy leaves that directory.
 */
export function copyName(
  path: string,
  repositories: ReadonlySet<string>,
  { host, when, count }: { readonly host: string; readonly when: Date; readonly count: number },
): string {
  const inside = inRepository(path, repositories);
  if (REF_OR_LOG.test(inside)) {
    const words = conflictName('', host, when, count).replace(/^ \(conflict of |\)$/g, '');
    return `${path}${REF_CONFLICT}${words.replace(/[^A-Za-z0-9]+/g, '-')}`;
  }
  const flat = inside.startsWith('objects/')
    ? path.slice(0, -inside.length) + inside.replaceAll('/', '-')
    : path;
  return conflictName(flat, host, when, count);
}
