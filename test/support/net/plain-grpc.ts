import { Client, type ClientDuplexStream, type ClientOptions, credentials } from '@grpc/grpc-js';
import type { BlockReply, BlockRequest } from '../../../src/gen/ringfs/v1/block.ts';
import { BlockService } from '../../../src/gen/ringfs/v1/service.ts';

/** A client of a block node that uses only grpc-js, as another program would. */
export class PlainBlockClient extends Client {
  constructor(port: number, options?: ClientOptions) {
    super(`127.0.0.1:${port}`, credentials.createInsecure(), options);
  }

  exchange(): ClientDuplexStream<BlockRequest, BlockReply> {
    const { path, requestSerialize, responseDeserialize } = BlockService.exchange;
    return this.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
  }
}
