/** The messages between the event loop and a block thread. */

import type { ReplyBody, RequestBody } from '../../ports/block-messages.ts';
import type { DecodedLeaves, EncodedBlock, ReceivedLeaves } from '../../ports/block-workers.ts';
import type { RpcErrorCode } from '../../ports/rpc.ts';
import type { TlsIdentity } from '../../ports/transport-keys.ts';
import type { Endpoints } from '../grpc/resolved-target.ts';
import { hasOwnBuffer } from '../os/own-buffer.ts';

/** The arguments and the result of each kind of task. */
export interface Tasks {
  encode: {
    input: { readonly content: Uint8Array; readonly secret: Uint8Array | undefined };
    output: EncodedBlock;
  };
  decode: {
    input: { readonly leaves: ReceivedLeaves; readonly secret: Uint8Array | undefined };
    output: DecodedLeaves | undefined;
  };
  connect: {
    input: {
      readonly connection: number;
      readonly address: string;
      readonly endpoints: Endpoints;
      readonly identity: TlsIdentity | undefined;
      readonly connectTimeoutMs: number | undefined;
    };
    output: undefined;
  };
  call: {
    input: {
      readonly connection: number;
      readonly body: RequestBody;
      readonly silenceMs: number | undefined;
    };
    output: ReplyBody;
  };
}

export type Task = {
  [Kind in keyof Tasks]: { type: Kind; task: number } & Tasks[Kind]['input'];
}[keyof Tasks];

export type ToThread =
  | Task
  | { readonly type: 'cancel'; readonly task: number }
  | { readonly type: 'send'; readonly connection: number; readonly body: RequestBody }
  | { readonly type: 'close'; readonly connection: number };

/** An RpcError. Its class would not survive the way between threads. */
export interface Failure {
  readonly code: RpcErrorCode;
  readonly message: string;
}

export type FromThread =
  | { readonly type: 'ready' }
  | { readonly type: 'done'; readonly task: number; readonly output: unknown }
  | { readonly type: 'failed'; readonly task: number; readonly failure: Failure }
  | { readonly type: 'progress'; readonly task: number }
  | { readonly type: 'report'; readonly task: number }
  | { readonly type: 'closed'; readonly connection: number; readonly failure: Failure };

/** A copy with a buffer of its own, which is not filled with zeros first. */
export function copyOf(bytes: Uint8Array): Uint8Array {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** `bytes`, or a copy if other data shares their buffer. A message carries whole buffers. */
export const movable = (bytes: Uint8Array): Uint8Array => (hasOwnBuffer(bytes) ? bytes : copyOf(bytes));

/** The transfer list for views of `copyOf` or `movable`, or with other unshared buffers. */
export const buffersOf = (...views: readonly (Uint8Array | undefined)[]): ArrayBuffer[] => [
  ...new Set(views.flatMap((view) => (view && hasOwnBuffer(view) ? [view.buffer as ArrayBuffer] : []))),
];
