import { X509Certificate } from 'node:crypto';
import { promisify } from 'node:util';
import { Server, type ServerUnaryCall, type ServerWritableStream, status } from '@grpc/grpc-js';
import type { AdminCase, Principal } from '../../core/rules/access.ts';
import {
  blockNodesRequest,
  bootstrapRequest,
  changeMembersRequest,
  checkReplicaRequest,
  clientsRequest,
  evictRequest,
  garbageRequest,
  invitationsRequest,
  linksRequest,
  readmitRequest,
  redeemRequest,
  sessionsRequest,
  statusRequest,
  upgradeRequest,
  votersGoalRequest,
} from '../../core/rules/admin.ts';
import { alertsRequest } from '../../core/rules/alerts.ts';
import {
  alertDeed,
  clientDeed,
  invitationDeed,
  keyDeed,
  linkDeed,
  memberDeed,
  nodeDeed,
  outcomeOf,
  restoreDeed,
  settingDeed,
  upgradeDeed,
} from '../../core/rules/audit.ts';
import { backupJobRequest } from '../../core/rules/backup-schedules.ts';
import { keysRequest, renewKeyRequest } from '../../core/rules/keys.ts';
import { restoreRequest } from '../../core/rules/restore.ts';
import { type Rule, textOf } from '../../core/rules/rule.ts';
import { settingsRequest } from '../../core/rules/settings.ts';
import type {
  AlertsReply,
  AlertsRequest,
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
  RestoreReply,
  RestoreRequest,
  ServerStatus,
  SessionsReply,
  SessionsRequest,
  SettingsReply,
  SettingsRequest,
  UpgradeReply,
  UpgradeRequest,
} from '../../gen/ringfs/v1/admin.ts';
import type { BackupJobReply, BackupJobRequest } from '../../gen/ringfs/v1/backup_schedules.ts';
import type { BlockReply, BlockRequest } from '../../gen/ringfs/v1/block.ts';
import { HealthReply, HealthRequest } from '../../gen/ringfs/v1/health.ts';
import type { KeysReply, KeysRequest, RenewKeyReply, RenewKeyRequest } from '../../gen/ringfs/v1/keys.ts';
import { MetaReply, MetaRequest } from '../../gen/ringfs/v1/meta.ts';
import type { SetVotersGoal } from '../../gen/ringfs/v1/namespace.ts';
import type { SnapshotPart } from '../../gen/ringfs/v1/raft.ts';
import {
  AdminService,
  BlockService,
  HealthService,
  MetaService,
  RaftService,
} from '../../gen/ringfs/v1/service.ts';
import { type Audit, type AuditPeer, onBehalfOf } from '../../ports/audit.ts';
import type { Logger } from '../../ports/logger.ts';
import type { RaftReceiver } from '../../ports/raft-transport.ts';
import type { RpcAcceptor } from '../../ports/rpc.ts';
import type { TransportKeys } from '../../ports/transport-keys.ts';
import { type Guest, guestOf } from '../tls/guest.ts';
import { http2ServersOf, raiseConnectionWindow, raiseStreamWindow } from '../unstable/grpc-server.ts';
import { type Admit, admitBy } from './admission.ts';
import { audited, auditedOnBehalf, noted } from './audited.ts';
import { blockReplyCodec, blockRequestCodec } from './block-codec.ts';
import { pingTimeout, SERVER_OPTIONS } from './channel-options.ts';
import { limitConnections } from './connection-limits.ts';
import { serverCredentials } from './credentials.ts';
import { noteFailedHandshakes } from './failed-handshakes.ts';
import { type ServedCall, undecoded } from './open-call.ts';
import { type PeerConnection, trackConnections } from './peer-connections.ts';
import { type Identify, peerPrincipal } from './peer-principal.ts';
import { raftServiceHandlers } from './raft-server.ts';
import { serveParts } from './serve-parts.ts';
import { SharedPort } from './shared-port.ts';
import { endWhenSilent } from './socket-silence.ts';
import { type StreamCodecs, type StreamMessage, serveStream } from './stream-server.ts';

/** The port is taken, or the address does not belong to this machine. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
}

/** Requests of operators to one server process. */
export interface AdminHandlers {
  status(): Promise<ServerStatus>;
  changeMembers(request: ChangeMembersRequest): Promise<ChangeMembersReply>;
  readmit(request: ReadmitRequest): Promise<ReadmitReply>;
  checkReplica(request: CheckReplicaRequest): Promise<CheckReplicaReply>;
  upgrade(request: UpgradeRequest): Promise<UpgradeReply>;
  /** The caller gets the message of a rejection. */
  dump(): Promise<AsyncIterableIterator<SnapshotPart>>;
  garbage(request: GarbageRequest): Promise<GarbageReply>;
  manageBlockNodes(request: BlockNodesRequest): Promise<BlockNodesReply>;
  clients(request: ClientsRequest): Promise<ClientsReply>;
  links(request: LinksRequest): Promise<LinksReply>;
  revokeOwnKey(client: Principal): Promise<DoneReply>;
  keys(request: KeysRequest): Promise<KeysReply>;
  renewKey(request: RenewKeyRequest, certificate: X509Certificate): Promise<RenewKeyReply>;
  invitations(request: InvitationsRequest, peer: AuditPeer): Promise<InvitationsReply>;
  redeem(request: RedeemRequest, guest: Guest): Promise<RedeemReply>;
  keepVoters(request: SetVotersGoal): Promise<DoneReply>;
  backupJob(request: BackupJobRequest): Promise<BackupJobReply>;
  alerts(request: AlertsRequest): Promise<AlertsReply>;
  settings(request: SettingsRequest): Promise<SettingsReply>;
  sessions(request: SessionsRequest, peer: AuditPeer): Promise<SessionsReply>;
  evict(request: EvictRequest): Promise<DoneReply>;
  restore(request: RestoreRequest): Promise<RestoreReply>;
  bootstrap(request: BootstrapRequest): Promise<BootstrapReply>;
}

type UnaryHandler<Request, Reply> = (
  call: ServerUnaryCall<Request, Reply>,
  callback: (
    error: Error | { readonly code: status; readonly details: string } | null,
    reply?: Reply,
  ) => void,
) => void;

function unary<Request, Reply>(
  admit: Admit,
  access: AdminCase | ((request: Request) => AdminCase),
  rule: Rule<Request>,
  handle: (request: Request, peer: AuditPeer) => Promise<Reply>,
): UnaryHandler<Request, Reply> {
  return (call, callback) => {
    const { request } = call;
    const { refused, principal } = admit(call, typeof access === 'string' ? access : access(request));
    if (refused !== undefined) {
      callback(refused);
      return;
    }
    answer(call, callback, rule, () => handle(request, { who: principal, from: call.getPeer() }));
  };
}

function answer<Request, Reply>(
  { request }: ServerUnaryCall<Request, Reply>,
  callback: Parameters<UnaryHandler<Request, Reply>>[1],
  rule: Rule<Request>,
  handle: (request: Request) => Promise<Reply>,
): void {
  const wrong = rule(request);
  if (wrong !== undefined) {
    callback({ code: status.INVALID_ARGUMENT, details: textOf(wrong) });
    return;
  }
  handle(request).then(
    (reply) => callback(null, reply),
    (error: unknown) => callback(error instanceof Error ? error : new Error(String(error))),
  );
}

/** A guest is no principal, so every other call refuses it. This one takes only guests. */
function redeeming(
  handlers: AdminHandlers,
  audit: Audit | undefined,
): UnaryHandler<RedeemRequest, RedeemReply> {
  return (call, callback) => {
    const guest = guestOf(call.getAuthContext().sslPeerCertificate?.raw);
    if (guest === undefined) {
      const reason = 'only the guest of an invitation may redeem it';
      audit?.note({
        action: 'access',
        target: 'redeem',
        outcome: 'refused',
        reason,
        who: undefined,
        from: call.getPeer(),
      });
      callback({ code: status.PERMISSION_DENIED, details: reason });
      return;
    }
    const redeem = (request: RedeemRequest, peer: AuditPeer): Promise<RedeemReply> => {
      const { name, server, dryRun } = request;
      const details = {
        newcomer: name,
        kind: server === undefined ? 'client' : 'server',
        address: server?.address,
      };
      const deed = { action: 'invite.redeem' as const, target: guest.id, details, ...peer };
      return noted(
        audit,
        deed,
        () => handlers.redeem(request, guest),
        (reply) => (dryRun && reply.result?.$case === 'welcome' ? undefined : outcomeOf(reply)),
      );
    };
    answer(call, callback, redeemRequest, (request) =>
      redeem(request, { who: undefined, from: call.getPeer() }),
    );
  };
}

/** The handler gets the certificate of the client. A call that changes nothing is not noted. */
function renewing(
  admit: Admit,
  handlers: AdminHandlers,
  audit: Audit | undefined,
): UnaryHandler<RenewKeyRequest, RenewKeyReply> {
  return (call, callback) =>
    unary(admit, 'renewKey', renewKeyRequest, async (request, peer): Promise<RenewKeyReply> => {
      const der = call.getAuthContext().sslPeerCertificate?.raw;
      if (der === undefined) return { result: { $case: 'refused', value: 'this connection has no key' } };
      return await noted(
        audit,
        { action: 'key.renew', ...peer },
        () => handlers.renewKey(request, new X509Certificate(der)),
        ({ result }) =>
          result?.$case === 'state' && result.value.certificates === '' ? undefined : outcomeOf({ result }),
      );
    })(call, callback);
}

/** The gRPC server of a process: one port for all its roles. Services may be added later. */
export class GrpcServer {
  readonly #server = new Server({ ...SERVER_OPTIONS, ...pingTimeout() });
  readonly #logger: Logger;
  readonly #audit: Audit | undefined;
  readonly #keys: TransportKeys | undefined;
  readonly #acceptsPlain: boolean;
  readonly #identify: Identify;
  readonly #admit: Admit;
  #sharedPort: SharedPort | undefined;
  /** Lists the open connections. Undefined if some have no key, or if their sockets are hidden. */
  connections: (() => PeerConnection[]) | undefined;

  constructor(
    {
      logger,
      keys,
      audit,
    }: {
      readonly logger: Logger;
      readonly keys?: TransportKeys | undefined;
      readonly audit?: Audit | undefined;
    },
    options: { readonly acceptsPlain?: boolean } = {},
  ) {
    this.#logger = logger;
    this.#audit = audit;
    this.#keys = keys;
    this.#acceptsPlain = keys === undefined || options.acceptsPlain === true;
    this.#identify = (call) => peerPrincipal(call, this.#acceptsPlain);
    this.#admit = admitBy(this.#identify, audit);
    raiseStreamWindow(this.#server);
  }

  addMeta(acceptor: RpcAcceptor<MetaRequest, MetaReply>): void {
    const session = this.#stream(acceptor, { request: MetaRequest, reply: MetaReply });
    this.#server.addService({ session: undecoded(MetaService.session) }, { session });
  }

  addBlock(acceptor: RpcAcceptor<BlockRequest, BlockReply>): void {
    const exchange = this.#stream(acceptor, { request: blockRequestCodec, reply: blockReplyCodec });
    this.#server.addService({ exchange: undecoded(BlockService.exchange) }, { exchange });
  }

  addHealth(acceptor: RpcAcceptor<HealthRequest, HealthReply>): void {
    const checks = this.#stream(acceptor, { request: HealthRequest, reply: HealthReply });
    this.#server.addService({ checks: undecoded(HealthService.checks) }, { checks });
  }

  addRaft(receiver: RaftReceiver): void {
    this.#server.addService(RaftService, raftServiceHandlers(receiver, this.#logger, this.#admit));
  }

  addAdmin(handlers: AdminHandlers): void {
    const [admit, audit] = [this.#admit, this.#audit];
    this.#server.addService(AdminService, {
      status: unary(admit, 'status', statusRequest, async (_request, { who }) => {
        const all = await handlers.status();
        // A client must not learn the machines and mount points of the others.
        return who?.role === 'client'
          ? {
              ...all,
              silentClients: undefined,
              history: undefined,
              tiers: [],
              mirror: undefined,
              lastBackups: undefined,
              backups: undefined,
              alerts: undefined,
            }
          : all;
      }),
      changeMembers: unary(
        admit,
        'changeMembers',
        changeMembersRequest,
        audited(audit, memberDeed, handlers.changeMembers),
      ),
      readmit: unary(admit, 'readmit', readmitRequest, async (request, peer) => {
        const { id, address, newDisk } = request;
        if (peer.who !== undefined && peer.who.name !== id) {
          throw new Error(`server ${peer.who.name} may not speak for ${id}`);
        }
        const deed = {
          action: 'member.readmit' as const,
          target: id,
          details: { address, newDisk },
          ...peer,
        };
        return await noted(
          audit,
          deed,
          () => handlers.readmit(request),
          ({ result }) => (result?.$case === 'admitted' ? { outcome: 'done' } : undefined),
        );
      }),
      checkReplica: unary(admit, 'checkReplica', checkReplicaRequest, handlers.checkReplica),
      upgrade: unary(admit, 'upgrade', upgradeRequest, audited(audit, upgradeDeed, handlers.upgrade)),
      dump: (call: ServerWritableStream<DumpRequest, SnapshotPart>) => {
        const { refused, principal } = admit(call, 'dump');
        const deed = { action: 'dump' as const, who: principal, from: call.getPeer() };
        if (refused === undefined) serveParts(call, () => noted(audit, deed, handlers.dump));
        else call.emit('error', refused);
      },
      garbage: unary(admit, 'garbage', garbageRequest, (request, peer) => {
        const act = (): Promise<GarbageReply> => handlers.garbage(request);
        if (request.eraseGarbage !== true) return act();
        return noted(audit, { action: 'erase', ...peer }, act, ({ eraseProblem: reason }) =>
          reason === undefined ? { outcome: 'done' } : { outcome: 'refused', reason },
        );
      }),
      manageBlockNodes: unary(
        admit,
        ({ change }) => (change === undefined ? 'listBlockNodes' : 'changeBlockNodes'),
        blockNodesRequest,
        audited(audit, nodeDeed, handlers.manageBlockNodes),
      ),
      manageClients: unary(
        admit,
        ({ change, onBehalf }) => {
          if (change === undefined) return 'listClients';
          if (onBehalf !== undefined) return 'changeOnBehalf';
          if (change.$case === 'admit') return 'keepSessions';
          if (change.$case === 'person' && change.value.change?.$case !== 'unbind') return 'keepSessions';
          return change.$case === 'follow' ? 'followAccounts' : 'changeClients';
        },
        clientsRequest,
        auditedOnBehalf(audit, clientDeed, handlers.clients),
      ),
      manageLinks: unary(admit, 'manageLinks', linksRequest, (request, peer) =>
        audited(audit, linkDeed, handlers.links)(request, onBehalfOf(request.login, peer)),
      ),
      revokeOwnKey: unary(admit, 'revokeOwnKey', statusRequest, async (_request, peer) => {
        const { who } = peer;
        if (who === undefined) return { result: { $case: 'refused', value: 'this connection has no key' } };
        const deed = { action: 'client.revoke' as const, target: who.name, ...peer };
        return await noted(audit, deed, () => handlers.revokeOwnKey(who), outcomeOf);
      }),
      manageInvitations: unary(
        admit,
        ({ onBehalf }) => (onBehalf === undefined ? 'manageInvitations' : 'changeOnBehalf'),
        invitationsRequest,
        auditedOnBehalf(audit, invitationDeed, handlers.invitations),
      ),
      manageKeys: unary(admit, 'manageKeys', keysRequest, audited(audit, keyDeed, handlers.keys)),
      renewKey: renewing(admit, handlers, audit),
      redeem: redeeming(handlers, audit),
      keepVoters: unary(
        admit,
        'keepVoters',
        votersGoalRequest,
        audited(audit, ({ goal }) => ({ action: 'cluster.voters', details: { goal } }), handlers.keepVoters),
      ),
      backupJob: unary(admit, 'backupJob', backupJobRequest, handlers.backupJob),
      manageAlerts: unary(admit, 'manageAlerts', alertsRequest, audited(audit, alertDeed, handlers.alerts)),
      // Servers only store the state of their services, many times a day.
      manageSettings: unary(admit, 'manageSettings', settingsRequest, (request, peer) =>
        audited(
          peer.who?.role === 'server' ? undefined : audit,
          settingDeed,
          handlers.settings,
        )(request, peer),
      ),
      listSessions: unary(admit, 'listSessions', sessionsRequest, handlers.sessions),
      evict: unary(
        admit,
        'evict',
        evictRequest,
        audited(
          audit,
          ({ session }) => ({ action: 'session.evict', target: String(session) }),
          handlers.evict,
        ),
      ),
      manageRestore: unary(
        admit,
        ({ ask }) => (ask?.$case === 'save' ? 'saveSettings' : 'restore'),
        restoreRequest,
        audited(audit, restoreDeed, handlers.restore),
      ),
      bootstrap: unary(admit, 'bootstrap', bootstrapRequest, handlers.bootstrap),
    });
  }

  /**
   * Binds the address and serves. Resolves with the port, which differs from the given one only for
   * port 0. Throws ListenError.
   */
  async listen(address: string): Promise<number> {
    const port = await this.#bind(address).catch((error: unknown) => {
      throw new ListenError(`cannot listen on ${address}: ${(error as Error).message}`);
    });
    raiseConnectionWindow(this.#server);
    const listeners = http2ServersOf(this.#server);
    for (const listener of listeners) listener.on('connection', endWhenSilent);
    limitConnections(listeners);
    if (!this.#acceptsPlain && listeners.length > 0) this.connections = trackConnections(listeners);
    if (this.#audit !== undefined) noteFailedHandshakes(listeners, this.#audit);
    return port;
  }

  /** Open connections without encryption, if they are counted. */
  get plainConnections(): number {
    return this.#sharedPort?.plainConnections ?? 0;
  }

  close(): void {
    this.#sharedPort?.close();
    this.#server.forceShutdown();
  }

  #bind(address: string): Promise<number> {
    const credentials = serverCredentials(this.#keys);
    if (this.#keys !== undefined && this.#acceptsPlain) {
      this.#sharedPort = new SharedPort(this.#server, credentials);
      return this.#sharedPort.listen(address);
    }
    return promisify(this.#server.bindAsync.bind(this.#server))(address, credentials);
  }

  #stream<Req extends StreamMessage, Res extends StreamMessage>(
    acceptor: RpcAcceptor<Req, Res>,
    codecs: StreamCodecs<Req, Res>,
  ): (call: ServedCall) => void {
    return serveStream(acceptor, codecs, this.#logger, undefined, this.#identify);
  }
}
