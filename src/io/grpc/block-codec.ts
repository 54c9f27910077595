import { BinaryReader, type BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { encode } from '../../core/encode.ts';
import { BlockReply, BlockRequest, GetReply, PutBlock } from '../../gen/ringfs/v1/block.ts';
import { BLOCK_BUFFERS } from '../os/block-buffers.ts';
import { alignUp, PAGE_BYTES, recordHeadBytes } from '../segments/format.ts';
import type { MessageCodec } from './codec.ts';

/**
 * The generated encoder copies a block into a buffer that it grows, and then out of it. The codecs
 * here do not copy it. The bytes are the same protobuf, with `data` as the last field.
 */

/** Messages with less data go through the generated encoder. */
const LARGE_BYTES_MIN = 4096;

/** Tag of a length-delimited field (protobuf encoding, "Message Structure"). */
const delimited = (field: number): number => (field << 3) | 2;

const PUT_TAG = delimited(2); // BlockRequest.put
const PUT_DATA_TAG = delimited(2); // PutBlock.data
const PUT_LENGTH_TAG = 5 << 3; // PutBlock.length, a varint
const GET_TAG = delimited(3); // BlockReply.get
const GET_DATA_TAG = delimited(1); // GetReply.data

function varintSize(value: number): number {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size++;
  return size;
}

/** A body whose field `data` follows all other fields of the message. */
interface Body {
  readonly tag: number;
  /** The body without its data. */
  readonly inner: Uint8Array;
  readonly dataTag: number;
  readonly data: Uint8Array;
}

/** Writes the body up to its data, and returns the data. */
function writeBodyHead(writer: BinaryWriter, { tag, inner, dataTag, data }: Body): Uint8Array {
  const length = inner.length + 1 + varintSize(data.length) + data.length;
  writer.uint32(tag).uint32(length).raw(inner).uint32(dataTag).uint32(data.length);
  return data;
}

export const blockRequestCodec: MessageCodec<BlockRequest> = {
  ...BlockRequest,
  carriesBlocks: true,
  encodeHead: (message, writer) => {
    const { body } = message;
    if (body?.$case !== 'put' || body.value.data.length < LARGE_BYTES_MIN) return undefined;
    const inner = encode(PutBlock, { ...body.value, data: EMPTY_BYTES });
    BlockRequest.encode({ ...message, body: undefined }, writer);
    return writeBodyHead(writer, { tag: PUT_TAG, inner, dataTag: PUT_DATA_TAG, data: body.value.data });
  },
};

export const blockReplyCodec: MessageCodec<BlockReply> = {
  ...BlockReply,
  carriesBlocks: true,
  encodeHead: (message, writer) => {
    const { body } = message;
    if (body?.$case !== 'get' || body.value.data.length < LARGE_BYTES_MIN) return undefined;
    const inner = encode(GetReply, { ...body.value, data: EMPTY_BYTES });
    BlockReply.encode({ ...message, body: undefined }, writer);
    return writeBodyHead(writer, { tag: GET_TAG, inner, dataTag: GET_DATA_TAG, data: body.value.data });
  },
};

/**
 * A buffer of the pool for a large message. The data of a put gets the place in its pages that it
 * will have in a padded record. So the disk can take it from there.
 */
export function blockMessageMemory(head: Uint8Array, length: number): Buffer {
  const start = recordStartIn(head);
  const shift = alignUp(start, PAGE_BYTES) - start;
  const { buffer, byteOffset } = BLOCK_BUFFERS.take(shift + length);
  return Buffer.from(buffer, byteOffset + shift, length);
}

/** The offset in a put at which its record would begin, mostly negative. 0 for other messages. */
function recordStartIn(head: Uint8Array): number {
  const reader = new BinaryReader(head);
  let [isInPut, contentLength] = [false, 0];
  try {
    while (reader.pos < head.length) {
      const [field, type] = reader.tag();
      const tag = (field << 3) | type;
      if (tag === (isInPut ? PUT_DATA_TAG : PUT_TAG)) {
        const length = reader.uint32();
        if (isInPut) return reader.pos - recordHeadBytes(contentLength || length);
        isInPut = true;
      } else if (isInPut && tag === PUT_LENGTH_TAG) contentLength = reader.uint32();
      // The body of any other message reaches beyond the head. An exception would cost too much.
      else if (!isInPut && type === WireType.LengthDelimited) break;
      else reader.skip(type, field);
    }
  } catch {
    // A field reaches beyond the head, or the decoder will refuse the message.
  }
  return 0;
}
