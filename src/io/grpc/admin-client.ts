import { type MethodDefinition, type ServiceError, status } from '@grpc/grpc-js';
import {
  BlockNodesReply,
  BlockNodesRequest,
  BootstrapReply,
  BootstrapRequest,
  ChangeMembersReply,
  ChangeMembersRequest,
  CheckReplicaReply,
  CheckReplicaRequest,
  ClientsReply,
  ClientsRequest,
  DoneReply,
  DumpRequest,
  EvictRequest,
  GarbageReply,
  GarbageRequest,
  InvitationsReply,
  InvitationsRequest,
  LinksReply,
  LinksRequest,
  ReadmitReply,
  ReadmitRequest,
  RedeemReply,
  RedeemRequest,
  RevokeOwnKeyRequest,
  ServerStatus,
  SessionsReply,
  SessionsRequest,
  StatusRequest,
  UpgradeReply,
  UpgradeRequest,
} from '../../gen/ringfs/v1/admin.ts';
import { SetVotersGoal } from '../../gen/ringfs/v1/namespace.ts';
import { SnapshotPart } from '../../gen/ringfs/v1/raft.ts';
import { AdminService } from '../../gen/ringfs/v1/service.ts';
import type { TlsKeys } from '../../ports/transport-keys.ts';
import { deserializer, type MessageCodec, serializer } from './codec.ts';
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

interface UnaryCall<Request, Reply> {
  readonly method: Pick<MethodDefinition<Request, Reply>, 'path'>;
  readonly requestCodec: MessageCodec<Request>;
  readonly replyCodec: MessageCodec<Reply>;
  readonly request: Request;
  /** Default: those of the process. */
  readonly keys?: TlsKeys;
}

/** The status of one server. Rejects if it does not answer within `timeoutMs`. */
export function fetchServerStatus(address: string, timeoutMs: number): Promise<ServerStatus> {
  return call(address, timeoutMs, {
    method: AdminService.status,
    requestCodec: StatusRequest,
    replyCodec: ServerStatus,
    request: {},
  });
}

/**
 * Asks a server to change the members of the metadata cluster. Rejects if it does not answer within
 * `timeoutMs`. The change may have taken effect nevertheless.
 */
export function requestMemberChange(
  address: string,
  change: ChangeMembersRequest['change'],
  timeoutMs: number,
): Promise<ChangeMembersReply> {
  return call(address, timeoutMs, {
    method: AdminService.changeMembers,
    requestCodec: ChangeMembersRequest,
    replyCodec: ChangeMembersReply,
    request: { change },
  });
}

/** Rejects if the server does not answer within `timeoutMs`. */
export function askReadmission(
  address: string,
  request: ReadmitRequest,
  timeoutMs: number,
): Promise<ReadmitReply> {
  return call(address, timeoutMs, {
    method: AdminService.readmit,
    requestCodec: ReadmitRequest,
    replyCodec: ReadmitReply,
    request,
  });
}

/** Rejects if the server does not answer within `timeoutMs`. */
export function checkReplica(address: string, index: number, timeoutMs: number): Promise<CheckReplicaReply> {
  return call(address, timeoutMs, {
    method: AdminService.checkReplica,
    requestCodec: CheckReplicaRequest,
    replyCodec: CheckReplicaReply,
    request: { index },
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
      serializer(DumpRequest),
      deserializer(SnapshotPart),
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

/**
 * The garbage that one server knows of. Without `dryRun`, it collects garbage first. Rejects if it
 * does not answer within `timeoutMs`.
 */
export function requestGarbage(
  address: string,
  request: GarbageRequest,
  timeoutMs: number,
): Promise<GarbageReply> {
  return call(address, timeoutMs, {
    method: AdminService.garbage,
    requestCodec: GarbageRequest,
    replyCodec: GarbageReply,
    request,
  });
}

/**
 * The registry of block nodes, after `change`. Rejects if the server does not answer within
 * `timeoutMs`. The change may have taken effect nevertheless.
 */
export function requestBlockNodes(
  address: string,
  change: BlockNodesRequest['change'],
  timeoutMs: number,
  dryRun = false,
): Promise<BlockNodesReply> {
  return call(address, timeoutMs, {
    method: AdminService.manageBlockNodes,
    requestCodec: BlockNodesRequest,
    replyCodec: BlockNodesReply,
    request: dryRun ? { trial: change } : { change },
  });
}

/**
 * The clients with keys of their own, after `change`. Rejects if the server does not answer within
 * `timeoutMs`. The change may have taken effect nevertheless.
 */
export function requestClients(
  address: string,
  change: ClientsRequest['change'],
  timeoutMs: number,
): Promise<ClientsReply> {
  return call(address, timeoutMs, {
    method: AdminService.manageClients,
    requestCodec: ClientsRequest,
    replyCodec: ClientsReply,
    request: { change, checksPermissions: true },
  });
}

/**
 * Raises the cluster level. Rejects if the server does not answer within `timeoutMs`. The level may
 * have been raised nevertheless.
 */
export function requestUpgrade(
  address: string,
  request: UpgradeRequest,
  timeoutMs: number,
): Promise<UpgradeReply> {
  return call(address, timeoutMs, {
    method: AdminService.upgrade,
    requestCodec: UpgradeRequest,
    replyCodec: UpgradeReply,
    request,
  });
}

/** The sessions that the leader knows. Rejects if it does not answer within `timeoutMs`. */
export function requestSessions(
  address: string,
  request: SessionsRequest,
  timeoutMs: number,
): Promise<SessionsReply> {
  return call(address, timeoutMs, {
    method: AdminService.listSessions,
    requestCodec: SessionsRequest,
    replyCodec: SessionsReply,
    request,
  });
}

/** Rejects like `requestClients`. */
export function requestLinks(address: string, request: LinksRequest, timeoutMs: number): Promise<LinksReply> {
  return call(address, timeoutMs, {
    method: AdminService.manageLinks,
    requestCodec: LinksRequest,
    replyCodec: LinksReply,
    request,
  });
}

/** The invitations, after `change`. Rejects like `requestClients`. */
export function requestInvitations(
  address: string,
  change: InvitationsRequest['change'],
  timeoutMs: number,
): Promise<InvitationsReply> {
  return call(address, timeoutMs, {
    method: AdminService.manageInvitations,
    requestCodec: InvitationsRequest,
    replyCodec: InvitationsReply,
    request: { change },
  });
}

/** `keys` are those of the guest. Rejects like `requestClients`. */
export function requestRedemption(
  address: string,
  keys: TlsKeys,
  request: RedeemRequest,
  timeoutMs: number,
): Promise<RedeemReply> {
  return call(address, timeoutMs, {
    method: AdminService.redeem,
    requestCodec: RedeemRequest,
    replyCodec: RedeemReply,
    request,
    keys,
  });
}

/** Rejects like `requestClients`. */
export function requestOwnRevocation(address: string, timeoutMs: number): Promise<DoneReply> {
  return call(address, timeoutMs, {
    method: AdminService.revokeOwnKey,
    requestCodec: RevokeOwnKeyRequest,
    replyCodec: DoneReply,
    request: {},
  });
}

/** Rejects like `requestClients`. */
export function requestVotersGoal(
  address: string,
  request: SetVotersGoal,
  timeoutMs: number,
): Promise<DoneReply> {
  return call(address, timeoutMs, {
    method: AdminService.keepVoters,
    requestCodec: SetVotersGoal,
    replyCodec: DoneReply,
    request,
  });
}

/** Rejects like `requestClients`. */
export function requestEviction(address: string, session: number, timeoutMs: number): Promise<DoneReply> {
  return call(address, timeoutMs, {
    method: AdminService.evict,
    requestCodec: EvictRequest,
    replyCodec: DoneReply,
    request: { session },
  });
}

/** Asks a server whether its cluster is being formed. Rejects if it does not answer in time. */
export function askBootstrap(
  address: string,
  request: BootstrapRequest,
  timeoutMs: number,
): Promise<BootstrapReply> {
  return call(address, timeoutMs, {
    method: AdminService.bootstrap,
    requestCodec: BootstrapRequest,
    replyCodec: BootstrapReply,
    request,
  });
}

async function call<Request, Reply>(
  address: string,
  timeoutMs: number,
  { method, requestCodec, replyCodec, request, keys }: UnaryCall<Request, Reply>,
): Promise<Reply> {
  const opened = await open(address, keys);
  const failed = (problem: string): Error => new Error(`${address}: ${problem}`);
  try {
    return await new Promise<Reply>((resolve, reject) => {
      opened.client.makeUnaryRequest(
        method.path,
        serializer(requestCodec),
        deserializer(replyCodec),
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
