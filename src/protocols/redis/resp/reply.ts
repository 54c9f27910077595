/**
 * Replies of the Redis protocol, and their encoding in RESP2 and RESP3
 * (https://redis.io/docs/latest/develop/reference/protocol-spec/).
 */

/** An error reply. The first word is its code, such as ERR or WRONGTYPE. */
export class ReplyError extends Error {
  override readonly name = 'ReplyError';
}

/** A map in RESP3, and a flat array in RESP2. */
export class ReplyMap {
  readonly entries: readonly (readonly [Reply, Reply])[];
  constructor(entries: readonly (readonly [Reply, Reply])[]) {
    this.entries = entries;
  }
}

/** The reply of an aborted transaction. RESP2 tells it from the null of a missing value. */
export class NullArray {
  readonly resp2 = '*-1\r\n';
}

/** Bytes are a bulk string, a string is a status such as OK, and null is the null value. */
export type Reply =
  | Uint8Array
  | string
  | number
  | bigint
  | null
  | ReplyError
  | ReplyMap
  | NullArray
  | readonly Reply[];

export type Protocol = 2 | 3;

const encoder = new TextEncoder();
export const bulk = (text: string): Uint8Array => encoder.encode(text);

const CRLF = bulk('\r\n');
/** A status or an error is one line. */
const lineOf = (text: string): string => text.replaceAll(/[\r\n]+/g, ' ');

/** Appends the encoded reply to `out`. Large values are not copied. */
export function encodeReply(reply: Reply, protocol: Protocol, out: Uint8Array[]): void {
  if (reply instanceof Uint8Array) {
    out.push(bulk(`$${reply.length}\r\n`), reply, CRLF);
  } else if (reply === null) {
    out.push(bulk(protocol === 3 ? '_\r\n' : '$-1\r\n'));
  } else if (reply instanceof NullArray) {
    out.push(bulk(protocol === 3 ? '_\r\n' : reply.resp2));
  } else if (typeof reply === 'string') {
    out.push(bulk(`+${lineOf(reply)}\r\n`));
  } else if (typeof reply === 'number' || typeof reply === 'bigint') {
    out.push(bulk(`:${reply}\r\n`));
  } else if (reply instanceof ReplyError) {
    out.push(bulk(`-${lineOf(reply.message)}\r\n`));
  } else if (reply instanceof ReplyMap) {
    const { entries } = reply;
    out.push(bulk(protocol === 3 ? `%${entries.length}\r\n` : `*${entries.length * 2}\r\n`));
    for (const entry of entries) for (const part of entry) encodeReply(part, protocol, out);
  } else {
    out.push(bulk(`*${reply.length}\r\n`));
    for (const part of reply) encodeReply(part, protocol, out);
  }
}
