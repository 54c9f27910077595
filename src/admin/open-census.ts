import { REPLICAS_DEFAULT } from '../base/limits.ts';
import { livingOf } from '../client/blocks/block-addresses.ts';
import { NodeList } from '../client/blocks/node-list.ts';
import { RingCache } from '../client/blocks/ring-cache.ts';
import { BlockNodePool } from '../content/ring/block-node-pool.ts';
import type { Topology } from '../gen/ringfs/v1/meta.ts';
import { blockConnector } from '../io/grpc/connectors.ts';
import { createLogger } from '../io/log/pino-logger.ts';
import { jitterRandom } from '../io/os/system-random.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { Census } from './fsck/census.ts';

/** A way to ask the block nodes of a cluster about their copies. */
export interface OpenCensus extends Disposable {
  readonly census: Census;
  /** Copies that each block should have. */
  readonly replicas: number;
  /** Names of all block nodes, by address. */
  readonly names: ReadonlyMap<string, string>;
}

export async function openCensus(
  client: { readonly name: string; readonly clusterId: string },
  topology: () => Promise<Topology>,
): Promise<OpenCensus> {
  const { replicas, blockNodes, hasTiers } = await topology();
  const [timers, random] = [new SystemTimers(), jitterRandom()];
  const logger = createLogger({ level: 'error', format: 'auto' });
  const pool = new BlockNodePool({ connector: blockConnector(), timers, random, logger }, client);
  const names = new Map(
    blockNodes.flatMap(({ info }) => (info === undefined ? [] : [[info.address, info.id] as const])),
  );
  const copies = replicas === 0 ? REPLICAS_DEFAULT : replicas;
  const nodes = new NodeList({ timers, logger, source: () => topology().then(livingOf) });
  const ring = new RingCache({ pool, random, nodes }, { replicas: copies });
  const census = new Census({ pool, ring, timers, logger, nodes: [...names.keys()], hasTiers });
  return { census, replicas: copies, names, [Symbol.dispose]: () => pool.close() };
}
