import { FsError } from '../../../src/base/errno.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { MetaService } from '../../../src/ports/meta-service.ts';
import { PathUser } from '../../support/mount/path-user.ts';
import { SimLogger, type SimProcess } from '../harness/world.ts';
import type { Ring } from './ring.ts';
import { CLUSTER_ID, type OperatorWorld } from './world.ts';

/** Small, so that short files have blocks. */
export const INLINE_BYTES_MAX = 256;

export interface MountOptions {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly worksAhead: boolean;
  readonly onMissing?: (id: BlockId) => void;
}

/** The VFS and the metadata client of the product, in a process of their own. */
export class Mount extends PathUser {
  readonly process: SimProcess;
  /** The files of a snapshot. */
  readonly userOf: (past: MetaService) => PathUser;

  constructor(world: OperatorWorld, ring: Ring, { name, addresses, worksAhead, onMissing }: MountOptions) {
    const process = world.spawn(name);
    const parts = { timers: process, logger: new SimLogger(process) };
    const meta = new MetaClient(
      { ...parts, connector: world.network.connector(name), random: world.random(`client ${name}`) },
      { addresses, clientName: name, clusterId: CLUSTER_ID, worksAhead },
    );
    const blocks = ring.client(process, () => meta.seenIndex(), onMissing);
    super(new Vfs({ ...parts, meta, blocks }, { inlineBytesMax: INLINE_BYTES_MAX }), meta);
    this.process = process;
    this.userOf = (past) => new PathUser(new Vfs({ ...parts, meta: past, blocks }), meta);
  }
}

/** Resolves with the errno of `work`, or with `ok`. */
export async function outcomeOf(work: Promise<unknown>): Promise<FsError['code'] | 'ok'> {
  try {
    await work;
    return 'ok';
  } catch (error) {
    if (error instanceof FsError) return error.code;
    throw error;
  }
}
