import type { BlockReply, BlockRequest } from '../../gen/ringfs/v1/block.ts';
import { HealthReply, HealthRequest } from '../../gen/ringfs/v1/health.ts';
import { MetaReply, MetaRequest } from '../../gen/ringfs/v1/meta.ts';
import { BlockService, HealthService, MetaService } from '../../gen/ringfs/v1/service.ts';
import type { RpcConnector } from '../../ports/rpc.ts';
import type { TlsKeys } from '../../ports/transport-keys.ts';
import { blockReplyCodec, blockRequestCodec } from './block-codec.ts';
import { GrpcConnector } from './stream-client.ts';

/** Without `keys`, connections have the keys of this process. */
export function metaConnector(keys?: TlsKeys): RpcConnector<MetaRequest, MetaReply> {
  return new GrpcConnector(MetaService.session.path, MetaRequest, MetaReply, keys);
}

export function blockConnector(keys?: TlsKeys): GrpcConnector<BlockRequest, BlockReply> {
  return new GrpcConnector(BlockService.exchange.path, blockRequestCodec, blockReplyCodec, keys);
}

export function healthConnector(): RpcConnector<HealthRequest, HealthReply> {
  return new GrpcConnector(HealthService.checks.path, HealthRequest, HealthReply);
}
