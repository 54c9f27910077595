import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../../ports/file-system.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { Version } from '../differences.ts';
import type { TreeEntry } from '../entries.ts';
import type { StagingName } from '../staging.ts';
import type { Ancestor, BuilderComponents, CopyingPerson, RestoreSums } from './past-copy.ts';

/** The rights of a user who is not root, for a restore or a comparison. Methods throw FsError. */
export interface OwnRights {
  /** Whether the user may read a file, or list and search a directory. */
  mayRead(tree: MetaService, attr: Attr): boolean | Promise<boolean>;
  /** `mayRead`, for an inode that the user could also make. */
  mayCopy(tree: MetaService, attr: Attr): boolean | Promise<boolean>;
  /** Whether the user may add entries to a directory of the present. */
  mayFill(directory: number): boolean | Promise<boolean>;
  /** Whether the user can read a file of the present, and give it new content in place. */
  mayWriteOver(attr: Attr): boolean | Promise<boolean>;
  /** Without a key, it stands in for blocks. For two regular files of one size. */
  haveSameBytes?(first: Version, second: Version): Promise<boolean>;
  /** Without a key, it stands in for commits. */
  copier?(components: CopierComponents, staging: StagingName): OwnCopier;
  /** With a key, no kernel checks the commits. */
  readonly person?: PersonRights;
}

export interface PersonRights extends CopyingPerson {
  /** Throws unless she may remove the entry. Returns its inode, if there is one. */
  remove(entry: Entry): Promise<Attr | undefined>;
}

export type CopierComponents = Pick<
  BuilderComponents,
  'past' | 'signal' | 'skipMissing' | 'omissions' | 'onCopied'
>;

export interface Placing {
  /** As in RestoreTarget, for a single entry. */
  readonly aside?: Uint8Array | undefined;
  readonly ancestors?: readonly Ancestor[] | undefined;
}

/** A file that gets new content in place. */
export interface Overwritten extends Entry {
  readonly attr: Attr;
  /** The name of the copy of its present content. */
  readonly aside: Uint8Array;
}

export interface OwnCopier {
  readonly sums: RestoreSums;
  /** Copies entries of the past into a directory of the present. Each appears whole. */
  place(entries: readonly TreeEntry[], directory: number, placing?: Placing): Promise<void>;
  /** Copies `file` aside, and then gives it the content of a file of the past. */
  writeOver(source: Attr, file: Overwritten): Promise<void>;
  /** Gives a directory of the present the times of `old`, if it is the user's. */
  setTimes(directory: number, old: Attr): void;
}
