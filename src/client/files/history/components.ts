import type { Ino } from '../../../base/ids.ts';
import type { Instant } from '../../../base/instant.ts';
import type { Random } from '../../../base/random.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Owner } from '../../../gen/ringfs/v1/namespace.ts';
import type { BlockService } from '../../../ports/block-service.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { SnapshotService } from '../../../ports/snapshots.ts';
import type { VersionService } from '../../../ports/versions.ts';
import type { Version } from '../../tree/differences.ts';
import type { PackStore } from '../../tree/packing.ts';
import type { RestoreComponents } from '../../tree/restore/restore.ts';

export interface HistoryComponents extends Pick<RestoreComponents, 'ownRights' | 'person' | 'ownCopier'> {
  /** Without it, the inline content of a copy stays inline. */
  readonly packer?: PackStore | undefined;
  readonly present: MetaService;
  readonly snapshots: SnapshotService;
  readonly versions: VersionService;
  /** Only a comparison reads blocks. Undefined without a key. */
  readonly blocks: BlockService | undefined;
  readonly random: Random;
  /** Of the staging directories. */
  readonly owner: Owner;
  /** The owner of all copies, if the key of the client has one. */
  readonly squash: Owner | undefined;
  /** Why the client can change nothing. Undefined: it can. */
  readonly readOnly: string | undefined;
  readonly visitor?: Visitor | undefined;
  /** As in `Caller`. */
  readonly login?: string | undefined;
  /** The person whose rights hold. Undefined: those of root, or those that a mount enforces. */
  readonly user?: Identity | undefined;
  /** Without a key, it stands in for `blocks`. It gets two regular files of one size. */
  readonly haveSameBytes?: ((first: Version, second: Version) => boolean) | undefined;
}

/** Someone whom a gateway serves, with a key for a directory. */
export interface Visitor {
  /** Paths begin here. */
  readonly root: Ino;
  /** When the key was made. Nothing from before that is shown. */
  readonly added: Instant | undefined;
}
