import { hostname } from 'node:os';
import {
  askForChangedClients,
  askForLinks,
  type ClusterClient,
  changeRights,
} from '../../admin/cluster-client.ts';
import { withFreeSpace } from '../../admin/free-space.ts';
import { withoutPlaces } from '../../admin/health/backup-report.ts';
import { ClusterHistory } from '../../admin/health/cluster-history.ts';
import { type ClusterReport, clusterReport } from '../../admin/health/cluster-report.ts';
import { contactError } from '../../admin/no-servers.ts';
import { asPerson } from '../../client/files/person/as-person.ts';
import { Vfs } from '../../client/vfs/vfs.ts';
import { identityOfClient } from '../../core/access/person.ts';
import type { Shelves } from '../../gen/ringfs/v1/namespace.ts';
import { type Certificate, HttpServer } from '../../io/http/http-server.ts';
import { AuditLog } from '../../io/log/audit-log.ts';
import { memoryBudget } from '../../io/os/memory-budget.ts';
import { accountsOf } from '../../io/os/owner-names.ts';
import { systemRandom } from '../../io/os/system-random.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import { SocketOwners } from '../../io/tcp/socket-owners.ts';
import { UserGate } from '../../io/tcp/user-gate.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import { limitHeapGrowth } from '../../io/unstable/heap-growth.ts';
import { historyOf } from '../../library/history.ts';
import { NoServersError, TreeClient } from '../../library/tree-client.ts';
import type { Logger } from '../../ports/logger.ts';
import type { Health, MetricFamily, MetricsSource } from '../../ports/metrics.ts';
import type { GatewayPast } from '../../protocols/http/context.ts';
import { Gateway } from '../../protocols/http/gateway.ts';
import { gatewayMetrics } from '../../protocols/http/gateway-metrics.ts';
import { redisMetrics } from '../../protocols/redis/redis-metrics.ts';
import { S3Service } from '../../protocols/s3/s3-service.ts';
import { CliError } from '../../text/cli-error.ts';
import { GroupKeeper } from '../group-keeper.ts';
import {
  downloadsFor,
  GATEWAY_HEALTH_TIMEOUT_MS,
  GATEWAY_RECONNECT_MS,
  GATEWAY_UPLOADS_MAX,
  TOKEN_CLIENTS_TIMEOUT_MS,
} from '../limits.ts';
import { listenOn } from '../listen-on.ts';
import { clusterLogins } from '../login/cluster-logins.ts';
import { StartStoppedError } from '../server/first-start.ts';
import { ClientTokens } from './client-tokens.ts';
import { clusterChores } from './cluster-chores.ts';
import { ClusterLinks } from './cluster-links.ts';
import { ClusterOverview } from './cluster-overview.ts';
import { gatewayAssets } from './gateway-assets.ts';
import { GatewayDesk } from './gateway-desk.ts';
import { type CertificateFiles, type CertificateSource, HttpCertificate } from './http-certificate.ts';
import { RedisListener, type RedisListenerOptions } from './redis-listener.ts';
import { S3ClientKeys } from './s3-client-keys.ts';
import { S3KeysFile } from './s3-keys-file.ts';

export interface S3Options {
  readonly listen: string;
  /** Folder of the tree whose directories are the buckets. */
  readonly root: string;
  /** Undefined: only clients with tokens have keys. Without a login, everybody may do all. */
  readonly keysFile: string | undefined;
  /** Unfinished parts need no room in the quotas of their bucket. */
  readonly lenient?: boolean | undefined;
}

export type Protocol = 'http' | 's3' | 'redis';

/** The setting that gives a protocol a login. */
const LOGINS: Readonly<Record<Protocol, string>> = {
  http: '--http-login',
  s3: '--http-login',
  redis: '--redis-password-file',
};

export interface GatewayProcessOptions {
  readonly id: string;
  readonly version: string;
  /** host:port of meta servers. */
  readonly addresses: readonly string[];
  /** Address of HTTP. Undefined: none. */
  readonly listen: string | undefined;
  /** Of HTTPS. Undefined: HTTP without encryption. */
  readonly certificate?: CertificateFiles | CertificateSource | undefined;
  /** Whether these protocols have TLS too, with `certificate`. */
  readonly tls: { readonly s3: boolean; readonly redis: boolean };
  /** The protocols that serve only root, the user of this process, and `localUids`. */
  readonly guarded: readonly Protocol[];
  readonly localUids: readonly number[];
  /** Prove the tokens of clients. Undefined: HTTP has no login. */
  readonly tokenKeys?: KeyRing | undefined;
  readonly s3: S3Options | undefined;
  /** The key-value store. */
  readonly redis: RedisListenerOptions | undefined;
  readonly uid: number;
  readonly gid: number;
  readonly hosts: readonly string[];
  readonly timeoutMs: number;
  /** Slows down the record of the cluster's load while no page shows it. */
  readonly reportMsPerServer?: number;
  /**
   * True without other roles in this process. Such a gateway ends if it finds no cluster. Beside a
   * server it keeps looking, because the server must not end.
   */
  readonly alone: boolean;
}

/** A gateway, composed with the adapters of this machine. */
export class GatewayProcess implements MetricsSource {
  readonly #options: GatewayProcessOptions;
  readonly #logger: Logger;
  readonly #timers = new SystemTimers();
  readonly #audit: AuditLog;
  readonly #owners = new SocketOwners();
  readonly #gateway: Gateway;
  readonly #tokens: ClientTokens | undefined;
  readonly #groupKeeper: GroupKeeper | undefined;
  readonly #history: ClusterHistory;
  readonly #http: HttpServer;
  readonly #certificate: CertificateSource | undefined;
  readonly #redis: RedisListener | undefined;
  #s3: HttpServer | undefined;
  #objects: S3Service | undefined;
  #tidying: Promise<unknown> | undefined;
  #recording: Promise<void> | undefined;
  readonly #stopping = new AbortController();
  #client: TreeClient | undefined;
  #connecting: Promise<void> | undefined;

  /** `auditLogger` gets the lines of the audit log. */
  constructor(options: GatewayProcessOptions, logger: Logger, auditLogger: Logger) {
    this.#audit = new AuditLog({ timers: this.#timers, logger: auditLogger });
    this.#options = options;
    this.#logger = logger;
    const { uid, gid, hosts, tokenKeys: keys } = options;
    const cluster = (): ClusterClient => desk.cluster(TOKEN_CLIENTS_TIMEOUT_MS);
    const list = (known: Shelves | undefined): ReturnType<typeof askForChangedClients> =>
      askForChangedClients(cluster(), known);
    const tokens = keys && new ClientTokens({ keys, timers: this.#timers, list, accountsOf });
    const desk: GatewayDesk = new GatewayDesk({
      client: () => this.#client,
      addresses: () => this.#addresses(),
      tokens,
    });
    const overview = new ClusterOverview({ clock: this.#timers, desk });
    this.#groupKeeper =
      tokens &&
      new GroupKeeper(
        {
          ...{ timers: this.#timers, logger, accountsOf },
          clients: () => tokens.all(),
          store: (seen, wanted) => changeRights(cluster(), 'follow', seen, wanted),
        },
        options.id,
      );
    this.#tokens = tokens;
    this.#history = new ClusterHistory(this.#timers, options.version, options.reportMsPerServer);
    this.#gateway = new Gateway(
      {
        logger,
        timers: this.#timers,
        cluster: () => this.#report(),
        activity: (afterUnixMs) => this.#history.since(afterUnixMs),
        overview,
        chores: clusterChores(
          { desk, overview, report: () => this.#wholeReport() },
          options.s3 && { listen: options.s3.listen, isEncrypted: options.tls.s3 },
        ),
        health: () => this.health(),
        tokens,
        logins: tokens && clusterLogins({ timers: this.#timers, logger, audit: this.#audit, tokens, desk }),
        links:
          tokens &&
          new ClusterLinks({
            keys: tokens,
            tokens,
            timers: this.#timers,
            ask: (request) => askForLinks(cluster(), request),
          }),
        audit: this.#audit,
      },
      {
        uid,
        gid,
        hosts,
        encrypted: options.certificate !== undefined,
        uploadsMax: GATEWAY_UPLOADS_MAX,
        downloadsMax: downloadsFor(memoryBudget().bytes),
        sortedBytes: memoryBudget().shares.sortedBytes,
        assets: gatewayAssets(),
      },
    );
    const given = options.certificate;
    this.#certificate = given !== undefined && 'cert' in given ? new HttpCertificate(given) : given;
    const certificate = this.#certificate?.current;
    this.#http = new HttpServer(
      { logger, timers: this.#timers, gate: this.#gateOf('http') },
      this.#gateway,
      certificate,
    );
    this.#certificate?.watch(this.#timers, logger, (next) => this.#setCertificate(next));
    const { redis, version } = options;
    if (redis !== undefined) {
      this.#redis = new RedisListener(
        {
          logger,
          timers: this.#timers,
          gate: this.#gateOf('redis'),
          logins: tokens && { tokens, timers: this.#timers, audit: this.#audit },
        },
        { ...redis, owner: { uid, gid }, version },
        options.tls.redis ? certificate : undefined,
      );
    }
  }

  #gateOf(protocol: Protocol): UserGate | undefined {
    const { guarded, localUids: uids } = this.#options;
    if (!guarded.includes(protocol)) return undefined;
    // Beside a login, the gate of Redis refuses no connection. It decides which ones need a token.
    const audit = this.#tokens === undefined ? this.#audit : { note: (): void => {} };
    return new UserGate({ owners: this.#owners, audit }, { uids, protocol, login: LOGINS[protocol] });
  }

  #setCertificate(certificate: Certificate): void {
    const { tls } = this.#options;
    this.#http.setCertificate(certificate);
    if (tls.s3) this.#s3?.setCertificate(certificate);
    if (tls.redis) this.#redis?.setCertificate(certificate);
  }

  /**
   * Listens. If `alone`, resolves once the cluster was found. Throws CliError, StartStoppedError.
   */
  async start(): Promise<void> {
    const { listen, s3, alone } = this.#options;
    await this.#redis?.listen();
    if (listen !== undefined) {
      await listenOn(this.#http, listen, 'HTTP', '--http-listen');
      this.#recording = this.#history.record(() => this.#report(), this.#stopping.signal);
    }
    if (s3 !== undefined) {
      this.#s3 = await this.#createS3(s3);
      await listenOn(this.#s3, s3.listen, 'S3', '--s3-listen');
    }
    void this.#groupKeeper?.run(this.#stopping.signal);
    this.#connecting = this.#connect();
    if (!alone) return;
    await this.#connecting;
    if (this.#client === undefined) throw new StartStoppedError();
  }

  /** The configured servers may have been replaced since the start. */
  #addresses(): readonly string[] {
    return this.#client?.meta.servers.addresses ?? this.#options.addresses;
  }

  /** Of the members. A configured server that was removed must not count as down. */
  #wholeReport(): Promise<ClusterReport> {
    const members = this.#client?.meta.servers.members ?? [];
    const addresses = members.length > 0 ? members : this.#options.addresses;
    return clusterReport(addresses.map((address) => ({ id: address, address })));
  }

  async #report(): Promise<ClusterReport> {
    const report = await this.#wholeReport();
    // Every client of the gateway reads the report. It must not name the machines of the others,
    // or directories.
    const servers = report.servers.map(({ history, ...server }) => ({
      ...server,
      silentClients: undefined,
      lastBackups: undefined,
      backups: undefined,
      alerts: undefined,
      history: history && { ...history, retentions: history.retentions.map((r) => ({ ...r, path: '' })) },
    }));
    return await withFreeSpace({ ...report, servers, risks: withoutPlaces(report.risks) });
  }

  async #createS3({ root, keysFile, lenient }: S3Options): Promise<HttpServer> {
    const [logger, timers] = [this.#logger, this.#timers];
    const inFile = keysFile === undefined ? undefined : await S3KeysFile.open(keysFile, logger);
    const keys = this.#tokens === undefined ? inFile : new S3ClientKeys(this.#tokens, inFile);
    const components = { logger, timers, random: systemRandom, keys };
    this.#objects = new S3Service(components, this.#gateway.context, { root, lenient });
    const certificate = this.#options.tls.s3 ? this.#certificate?.current : undefined;
    return new HttpServer({ logger, timers, gate: this.#gateOf('s3') }, this.#objects, certificate);
  }

  async #connect(): Promise<void> {
    limitHeapGrowth('client');
    const { id, addresses, timeoutMs, alone } = this.#options;
    const clientName = `${hostname()}:${process.pid}:gateway ${id}`;
    const components = { timers: this.#timers, logger: this.#logger };
    const options = {
      addresses,
      clientName,
      timeoutMs,
      followers: true,
      worksAhead: false,
      staleMsMax: this.#options.redis?.staleMsMax,
    };
    while (!this.#stopping.signal.aborted) {
      try {
        this.#client = await TreeClient.connect(components, options, this.#stopping.signal);
        const { meta, files } = this.#client;
        const isSquashed = this.#client.rights?.squash !== undefined;
        const identity = this.#client.rights && identityOfClient(this.#client.rights);
        this.#gateway.serve(
          { meta, files, past: this.#pastOf(this.#client), isSquashed, identity },
          this.#stopping.signal,
        );
        const tree = { meta, files, identity };
        this.#redis?.serve(identity === undefined ? tree : asPerson(tree, identity));
        const { signal } = this.#stopping;
        this.#tidying = Promise.all([
          this.#gateway.removeAbandonedUploads(this.#timers, signal),
          this.#objects?.removeAbandonedUploads(signal),
        ]);
        return;
      } catch (error) {
        if (this.#stopping.signal.aborted) return;
        if (!(error instanceof NoServersError || error instanceof KeyError)) throw error;
        if (error instanceof KeyError && alone) throw new CliError(error.message, 'correct --key');
        if (error instanceof NoServersError && alone) {
          throw contactError(error, 'correct --servers, or start the cluster first');
        }
        this.#logger.warn({ err: error }, 'the gateway cannot use its cluster yet');
        // A key that does not fit fails at once. The loop ends if the signal has ended the pause.
        await this.#timers.sleep(GATEWAY_RECONNECT_MS, this.#stopping.signal).catch(() => undefined);
      }
    }
  }

  #pastOf(client: TreeClient): GatewayPast {
    const { uid, gid } = this.#options;
    const components = {
      blocks: client.blocks,
      load: client.files.load,
      timers: this.#timers,
      logger: this.#logger,
    };
    return { history: historyOf(client, { uid, gid }), serve: (meta) => new Vfs({ ...components, meta }) };
  }

  async health(): Promise<Health> {
    const client = this.#client;
    if (this.#stopping.signal.aborted) return { status: 'stopping', detail: '' };
    if (client === undefined) {
      return {
        status: 'starting',
        detail: `looking for the cluster at ${this.#options.addresses.join(', ')}`,
      };
    }
    try {
      const signal = AbortSignal.timeout(GATEWAY_HEALTH_TIMEOUT_MS);
      await client.meta.statfs(signal);
      const { blockNodes } = await client.meta.topology(signal);
      if (client.meta.stats().leader === undefined) {
        return { status: 'degraded', detail: 'no leader of the metadata cluster answers' };
      }
      if (!blockNodes.some((node) => node.alive)) {
        return { status: 'degraded', detail: 'no block node is alive' };
      }
      return { status: 'ok', detail: '' };
    } catch (error) {
      return { status: 'degraded', detail: `the cluster does not answer: ${(error as Error).message}` };
    }
  }

  async metrics(): Promise<readonly MetricFamily[]> {
    const { id, version, listen } = this.#options;
    const { places } = this.#gateway.context;
    const client = this.#client;
    const http = gatewayMetrics({
      id,
      version,
      listen: listen ?? 'none',
      http: this.#http.stats(),
      s3: this.#s3?.stats(),
      uploads: places.usedIn('uploads', 'small uploads'),
      downloads: places.usedIn('downloads', 'small downloads', 'listings'),
      waiting: places.waiting,
      tree: client && {
        dirtyBytes: client.files.stats().dirtyBytes,
        hasLeader: client.meta.stats().leader !== undefined,
      },
    });
    return [...http, ...(this.#redis?.metrics() ?? redisMetrics())];
  }

  /** Interrupts a start that waits for the cluster. */
  stopWaiting(): void {
    this.#stopping.abort();
  }

  /** Gives running requests some time to end. Idempotent. */
  async stop(): Promise<void> {
    this.stopWaiting();
    this.#certificate?.close();
    await Promise.all([this.#http.close(), this.#s3?.close(), this.#redis?.stop()]);
    // start() has reported the failure.
    await this.#connecting?.catch(() => undefined);
    await this.#tidying;
    await this.#recording;
    await this.#client?.close();
    this.#client = undefined;
    this.#audit.close();
  }
}
