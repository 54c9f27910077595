import type { TestContext } from 'node:test';
import type { WriteBehindParts } from '../../../src/client/meta/write-behind/write-behind.ts';
import type { MetaReply, MetaRequest } from '../../../src/gen/ringfs/v1/meta.ts';
import type { RpcConnector } from '../../../src/ports/rpc.ts';
import type { Replica } from '../../../src/server/meta/replica/replica.ts';
import type { SimDisk } from './disk.ts';
import type { Breakable } from './faults.ts';
import type { LinkTampering } from './links.ts';
import type { SimWorld } from './world.ts';

type Connector = RpcConnector<MetaRequest, MetaReply>;

/** A mistake planted between the parts of the product. The product's code is unchanged. */
export interface Mutation {
  links?(world: SimWorld): LinkTampering;
  /** Replaces the random faults. */
  faults?(target: Breakable): void;
  disk?(disk: SimDisk, server: string): void;
  replica?(replica: Replica, world: SimWorld): Replica;
  /** Replaces parts of the write-behind of each client. */
  readonly parts?: WriteBehindParts;
  connector?(connector: Connector): Connector;
  /** Replaces methods of the product for one test, where no interface lies in between. */
  methods?(mock: TestContext['mock']): void;
}
