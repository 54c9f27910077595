import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { type BlockMap, MemoryBlockService } from '../blocks/memory-block-service.ts';
import type { MetaCluster } from '../meta/meta-cluster.ts';
import { PathUser } from './path-user.ts';

/** A mount of a MetaCluster, with blocks in memory. */
export class ClusterMount extends PathUser {
  readonly blocks: MemoryBlockService;

  constructor({ timers, logger }: MetaCluster, meta: MetaClient, blockMap: BlockMap) {
    const blocks = new MemoryBlockService(blockMap);
    super(new Vfs({ meta, blocks, timers, logger }), meta);
    this.blocks = blocks;
  }
}
