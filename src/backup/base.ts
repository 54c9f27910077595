import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { VersionService } from '../ports/versions.ts';
import { DamageError } from './backup-error.ts';
import type { Backup } from './manifests.ts';
import type { Entry, Repository } from './repository.ts';

/** Why a run reads the whole tree. */
export type NoBase = 'first' | 'untrimmed' | 'damaged' | 'incomplete' | 'unmarked';

/** The last backup of a directory, from which a run takes over what has not changed. */
export interface Base {
  /** Its directory. */
  readonly root: Entry;
  /** Those of some directories that are the same in the snapshot, with all below them. */
  readonly unchanged: (directories: readonly number[]) => Promise<ReadonlySet<number>>;
}

interface Choice {
  /** With `noBase`, it saves only the reading of unchanged files. */
  readonly base: Base | undefined;
  readonly noBase: NoBase | undefined;
}

export interface BaseComponents {
  readonly repository: Repository;
  readonly versions: Pick<VersionService, 'unchanged'>;
  readonly trims: boolean;
  readonly signal: AbortSignal | undefined;
}

const NONE: ReadonlySet<number> = new Set();

/** Those of some directories without a change since `last`. Undefined if the marks cannot tell. */
export async function unchangedSince(
  { versions, signal }: Pick<BaseComponents, 'versions' | 'signal'>,
  { baseMoment: from }: Backup,
  { moment: to }: Snapshot,
  directories: readonly number[],
): Promise<ReadonlySet<number> | undefined> {
  if (from === 0 || from > to) return undefined;
  return await versions.unchanged({ directories: [...directories], from, to }, signal);
}

/** `last` must be whole. Throws ObjectStoreError and FsError. */
export async function baseOf(c: BaseComponents, last: Backup, snapshot: Snapshot): Promise<Choice> {
  const root = await c.repository.rootOf(last).catch((error: unknown) => {
    if (!(error instanceof DamageError)) throw error;
    return undefined;
  });
  if (root === undefined) return { base: undefined, noBase: 'damaged' };
  const ask = (directories: readonly number[]): Promise<ReadonlySet<number> | undefined> =>
    unchangedSince(c, last, snapshot, directories);
  if ((await ask([])) !== undefined) {
    return { base: { root, unchanged: async (inos) => (await ask(inos)) ?? NONE }, noBase: undefined };
  }
  return {
    // Without it, a trimmed backup would read all small files to learn their blocks.
    base: c.trims ? { root, unchanged: async () => NONE } : undefined,
    noBase: last.omittedFiles > 0 ? 'incomplete' : 'unmarked',
  };
}
