import { fromHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import type { InitialMembers } from '../../../src/core/bootstrap/decide.ts';
import { blockKey } from '../../../src/core/namespace/keys.ts';
import { BLOCK } from '../../../src/core/namespace/rows.ts';
import { decodeEntry, entryKey, unseal } from '../../../src/server/meta/raft/log-codec.ts';
import type { MemoryMetaStorage } from '../../support/raft/memory-meta-storage.ts';
import { SimDisk } from '../cluster/disk.ts';
import type { OperatorWorld } from './world.ts';

const SYNC_MS = 1;

/** The data directory of a metadata server. */
export class MetaDisk extends SimDisk {
  readonly #world: OperatorWorld;
  instanceId: string;
  /** Undefined until the server has taken part in Raft. */
  initialMembers: InitialMembers | undefined;
  /** It has, or will get, metadata that does not describe the files of the users. */
  isWrong = false;
  isImage = false;

  constructor(world: OperatorWorld, memory?: MemoryMetaStorage) {
    const instanceId = `disk ${world.moment()}`;
    super(world.random(instanceId), SYNC_MS, memory);
    this.#world = world;
    this.instanceId = instanceId;
  }

  image(): MetaDisk {
    const image = new MetaDisk(this.#world, this.memory.image());
    image.isImage = true;
    image.instanceId = this.instanceId;
    image.initialMembers = this.initialMembers;
    return image;
  }

  /** Undefined if the log has no such entry. */
  termAt(index: number): number | undefined {
    const row = this.memory.logRows.getSync(entryKey(index));
    return row && decodeEntry(unseal(entryKey(index), row)).term;
  }

  /** The number of references to a block. Undefined if it has no row. */
  referencesTo(id: BlockId): number | undefined {
    const row = this.memory.stateRows?.getSync(blockKey(fromHex(id)));
    return row && BLOCK.decode(row).refs;
  }
}
