import type { Files } from '../client/files/files.ts';
import type { LocalFolder, SkippedName } from '../ports/local-folder.ts';
import type { SyncedTree } from './entries.ts';
import type { IgnoreRules } from './ignore-rules.ts';
import type { Trees } from './plan.ts';
import type { RemoteTree } from './remote-tree.ts';

export interface Scan extends Trees {
  /** These are in none of the trees, and neither is anything below them. */
  readonly skipped: readonly SkippedName[];
  /** A directory has changed while it was listed. Another scan may find it at rest. */
  readonly overtaken: boolean;
  /** The sides have different patterns. Others may hold when the steps are done. */
  readonly patternsDiffer: boolean;
  /** Rows of the index that must go. They would make an entry look deleted that nobody deleted. */
  readonly voidRows: readonly string[];
  /** The directories in which git keeps a repository, such as `project/.git`. */
  readonly repositories: ReadonlySet<string>;
  /** The patterns in each directory that has been listed. */
  readonly rules: ReadonlyMap<string, IgnoreRules>;
  /** Changes whenever a pattern does. */
  readonly patterns: string;
}

export interface ScanSources {
  readonly local: LocalFolder;
  /** The directory of the cluster, twice. Undefined if it does not exist. */
  readonly remote: { readonly strict: Files; readonly followingLinks: Files } | undefined;
  /** Listings of earlier scans that still hold. */
  readonly kept?: RemoteTree | undefined;
  readonly synced: SyncedTree;
  /** Do not wait for the inner disks that the index knows. */
  readonly forgetDisks: boolean;
}
