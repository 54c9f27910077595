import type { BlockId } from '../base/ids.ts';
import type { BlockService } from '../ports/block-service.ts';
import type { HashedBlock } from '../ports/block-store.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { MirrorService } from '../ports/mirror.ts';
import type { SnapshotService } from '../ports/snapshots.ts';
import type { VersionService } from '../ports/versions.ts';

/** One of the two clusters of a mirror. */
export interface Site {
  /** For people. */
  readonly name: string;
  /** It must not work ahead. */
  readonly meta: MetaService & {
    readonly snapshots: SnapshotService & {
      take(name: string, path: string, strict: boolean, signal?: AbortSignal): Promise<unknown>;
    };
    readonly versions: VersionService;
    readonly mirror: MirrorService;
  };
  readonly blocks: BlockService & {
    /** As the nodes have it, and checked against its hash. */
    getStored(id: BlockId): Promise<HashedBlock>;
    putStored(block: HashedBlock): Promise<void>;
  };
}

/** A state of the two clusters that only an operator can change. */
export class MirrorError extends Error {
  override readonly name = 'MirrorError';
  readonly hint: string | undefined;

  constructor(message: string, hint?: string) {
    super(message);
    this.hint = hint;
  }
}
