/** A block client on a fake ring, in virtual time. */
import { fromHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import {
  BlockClient,
  type BlockClientComponents,
  type BlockClientOptions,
} from '../../../src/client/blocks/block-client.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { VirtualTimers } from '../clock/virtual-timers.ts';
import { RecordingLogger } from '../output/recording-logger.ts';
import { FakeRing } from './fake-ring.ts';

export const NODES = ['n1:1', 'n2:1', 'n3:1', 'n4:1', 'n5:1'];
export const hang = new Promise<never>(() => undefined);
export const text = (s: string): Uint8Array => Buffer.from(s);
export const blockKey = fromHex;
export const blockIdOf = (data: Uint8Array): { readonly id: BlockId; readonly key: Uint8Array } => {
  const { id } = hashBlock(data);
  return { id, key: fromHex(id) };
};

export interface Rig {
  readonly timers: VirtualTimers;
  readonly ring: FakeRing;
  readonly client: BlockClient;
  readonly logger: RecordingLogger;
}

export function rig(
  options: Partial<BlockClientOptions> = {},
  living: readonly string[] = NODES,
  more: Partial<BlockClientComponents> = {},
): Rig {
  const timers = new VirtualTimers();
  const ring = new FakeRing(timers, NODES);
  const logger = new RecordingLogger();
  const client = new BlockClient(
    {
      connector: ring.network.connector('client'),
      timers,
      random: seededRandom(3),
      logger,
      nodes: async () => [...ring.nodes.keys()].filter((address) => living.includes(address)),
      everyNode: async () => [...ring.nodes.keys()],
      seenIndex: () => 7,
      ...more,
    },
    { clientName: 'test', cacheBytes: 0, ...options },
  );
  return { timers, ring, client, logger };
}
