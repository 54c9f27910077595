import { type MethodDefinition, type ServiceError, status } from '@grpc/grpc-js';
import type { SnapshotPart } from '../../gen/ringfs/v1/raft.ts';
import { AdminService } from '../../gen/ringfs/v1/service.ts';
import type { TlsKeys } from '../../ports/transport-keys.ts';
import { type OpenClient, openClient } from './open-client.ts';
import { endpointsOf, targetOf } from './resolved-target.ts';

/** The key of this process lacks the right to make a call. Another attempt is useless. */
export class CallDenied extends Error {
  override readonly name = 'CallDenied';
}

/** The server is of a release that lacks the call. */
export class CallUnknown extends Error {
  override readonly name = 'CallUnknown';
}

type Methods = typeof AdminService;
export type UnaryName = Exclude<keyof Methods, 'dump'>;
export type RequestOf<Name extends UnaryName> = Parameters<Methods[Name]['requestSerialize']>[0];
export type ReplyOf<Name extends UnaryName> = ReturnType<Methods[Name]['responseDeserialize']>;

/** This type lets the compiler relate the request and the reply to the name of a call. */
const UNARY: { readonly [Name in UnaryName]: MethodDefinition<RequestOf<Name>, ReplyOf<Name>> } =
  AdminService;

/**
 * Makes one call of the admin service. Rejects if the server does not answer within `timeoutMs`. A
 * change may have taken effect nevertheless. Without `keys`, it uses those of the process.
 */
export async function callAdmin<Name extends UnaryName>(
  address: string,
  name: Name,
  request: RequestOf<Name>,
  timeoutMs: number,
  keys?: TlsKeys,
): Promise<ReplyOf<Name>> {
  const opened = await open(address, keys);
  try {
    return await callAdminOver(opened, address, name, request, timeoutMs);
  } finally {
    opened.destroy();
  }
}

/** `callAdmin` over a connection to `address` that stays open. */
export function callAdminOver<Name extends UnaryName>(
  opened: OpenClient,
  address: string,
  name: Name,
  request: RequestOf<Name>,
  timeoutMs: number,
): Promise<ReplyOf<Name>> {
  const method = UNARY[name];
  const failed = (problem: string): Error => new Error(`${address}: ${problem}`);
  return new Promise<ReplyOf<Name>>((resolve, reject) => {
    opened.client.makeUnaryRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      { deadline: Date.now() + timeoutMs },
      (error, reply) => {
        if (error?.code === status.PERMISSION_DENIED) reject(new CallDenied(error.details));
        else if (error?.code === status.UNIMPLEMENTED) {
          reject(new CallUnknown(`${address}: ${error.details}`));
        } else if (error !== null) opened.problem(error).then((problem) => reject(failed(problem)), reject);
        else if (reply === undefined) reject(failed('empty answer'));
        else resolve(reply);
      },
    );
  });
}

/**
 * The metadata of one server, part by part. An early end of the iteration ends the call. Throws the
 * error of the server or of the connection.
 */
export async function* fetchDump(address: string): AsyncIterableIterator<SnapshotPart> {
  const opened = await open(address);
  try {
    const stream = opened.client.makeServerStreamRequest(
      AdminService.dump.path,
      AdminService.dump.requestSerialize,
      AdminService.dump.responseDeserialize,
      {},
    );
    for await (const part of stream as AsyncIterable<SnapshotPart>) yield part;
  } catch (error) {
    const { code, details, message } = error as Error & Partial<ServiceError>;
    if (code === status.PERMISSION_DENIED) throw new CallDenied(details, { cause: error });
    throw new Error(`${address}: ${details ?? message}`, { cause: error });
  } finally {
    opened.destroy();
  }
}

/** The look-up of a host name does not count against the time limit of a call. */
async function open(address: string, keys?: TlsKeys): Promise<OpenClient> {
  try {
    return openClient(targetOf(await endpointsOf(address)), keys);
  } catch (error) {
    throw new Error(`${address}: ${(error as Error).message}`, { cause: error });
  }
}
