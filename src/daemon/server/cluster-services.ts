import { ClusterClient, changeRights } from '../../admin/cluster-client.ts';
import type { ClusterReport } from '../../admin/health/cluster-report.ts';
import { msOfInstant } from '../../base/instant.ts';
import { readLastBackups } from '../../core/namespace/last-backups.ts';
import type { ServerStatus } from '../../gen/ringfs/v1/admin.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { AdminHandlers } from '../../io/grpc/server.ts';
import { accountsOf } from '../../io/os/owner-names.ts';
import type { Audit } from '../../ports/audit.ts';
import type { ChoreComponents } from '../../ports/chore.ts';
import { Alerter } from '../alerts/alerter.ts';
import { send } from '../alerts/channels.ts';
import { manageAlerts } from '../alerts/manage-alerts.ts';
import { BackupService } from '../backups/backup-service.ts';
import { GatewayKeeper } from '../cluster-gateway/gateway-keeper.ts';
import { GroupKeeper } from '../group-keeper.ts';
import { IssuerNotes } from '../keys/issuer-notes.ts';
import { GROUPS_INTERVAL_MS } from '../limits.ts';
import { LoginChecker } from '../login/login-checker.ts';
import { manageSettings } from '../settings/replica-settings.ts';
import { Resealer } from '../settings/resealer.ts';
import type { MetaRole } from './meta-role.ts';
import type { ServerOptions } from './server-options.ts';

interface ClusterServicesComponents extends ChoreComponents {
  readonly audit: Audit;
  /** Undefined while this server has no sound replica. */
  readonly meta: () => MetaRole | undefined;
  readonly metaMembers: () => ServerStatus['metaMembers'];
  readonly report: () => Promise<ClusterReport>;
}

/** The part of one server in the services of its cluster, such as alerts, backups and logins. */
export class ClusterServices {
  readonly gateway: GatewayKeeper;
  readonly #c: ClusterServicesComponents;
  readonly #alerter: Alerter;
  readonly #backups: BackupService;
  readonly #logins: LoginChecker;
  readonly #groups: GroupKeeper;
  /** The chores of a server with the role `meta`. */
  readonly #chores: readonly { start(): void }[];

  constructor(components: ClusterServicesComponents, options: ServerOptions) {
    const { timers, logger, signal, audit, meta, metaMembers, report } = components;
    const { id, advertise, keys } = options;
    const services = {
      ...{ timers, logger, signal },
      replica: () => (meta()?.replica.started === true ? meta()?.replica : undefined),
      wrap: () => keys?.clusterKey?.settingsWrap,
    };
    const clients = (): Promise<ClientRights[]> => this.#clients();
    const cluster = (): ClusterClient => new ClusterClient([advertise], GROUPS_INTERVAL_MS);
    this.#c = components;
    this.gateway = new GatewayKeeper(services, options, metaMembers);
    this.#alerter = new Alerter({ ...services, send, report }, id);
    this.#backups = new BackupService(services, options);
    this.#logins = new LoginChecker({ ...services, audit, clients });
    this.#groups = new GroupKeeper(
      {
        ...{ timers, logger, accountsOf, clients },
        store: (seen, wanted) => changeRights(cluster(), 'follow', seen, wanted),
      },
      id,
    );
    const accepted = (): readonly string[] => keys?.clusterKey?.fingerprints ?? [];
    const issuerNotes = new IssuerNotes({ ...services, clients, accepted });
    this.#chores = [issuerNotes, this.#alerter, this.#backups, new Resealer(services), this.#logins];
  }

  /** The services end with the signal, except for `gateway`, which must be closed. */
  start(hasMetadata: boolean): void {
    this.gateway.runAfter(0);
    if (!hasMetadata) return;
    void this.#groups.run(this.#c.signal);
    for (const chore of this.#chores) chore.start();
  }

  handlers(): Pick<AdminHandlers, 'backupJob' | 'alerts' | 'settings'> {
    const { meta } = this.#c;
    return {
      backupJob: (request) => this.#backups.answer(request),
      alerts: (request) => manageAlerts(this.#alerter, meta()?.replica, request),
      settings: (request) => manageSettings(meta()?.replica, request).finally(() => this.gateway.look()),
    };
  }

  /** Empty unless this server leads. */
  async statusOfLeader(): Promise<Partial<ServerStatus>> {
    const replica = this.#c.meta()?.replica;
    if (replica?.isLeader() !== true) return {};
    const [lastBackups, alerts, clients] = await Promise.all([
      readLastBackups(replica.state),
      this.#alerter.storeOf(replica).read(),
      this.#clients(),
    ]);
    return {
      lastBackups,
      backups: await this.#backups.shown(replica),
      loginOutages: await this.#logins.outages(replica),
      alerts: this.#alerter.shown(alerts),
      nowMs: msOfInstant(this.#c.timers.wallTime()),
      suspendedClients: clients.filter(({ suspended }) => suspended === true).length,
    };
  }

  async #clients(): Promise<ClientRights[]> {
    return (await this.#c.meta()?.server.knownClients()) ?? [];
  }
}
