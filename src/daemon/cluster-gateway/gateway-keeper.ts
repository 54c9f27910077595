import { hostname } from 'node:os';
import { ClusterClient } from '../../admin/cluster-client.ts';
import { GATEWAY, type StoredGateway } from '../../admin/gateway/gateway-setting.ts';
import { rowsAtLeader, SettingStore } from '../../admin/settings/setting-store.ts';
import { isAddress } from '../../base/address.ts';
import { msOfInstant } from '../../base/instant.ts';
import { readCluster } from '../../core/namespace/read.ts';
import type { GatewaySettings, GatewayStatus } from '../../gen/ringfs/v1/gateway.ts';
import { splitAddress } from '../../io/http/split-address.ts';
import { Chore } from '../../ports/chore.ts';
import { CliError } from '../../text/cli-error.ts';
import type { ServerOptions } from '../server/server-options.ts';
import { rowsOfReplica, type ServiceComponents } from '../settings/replica-settings.ts';
import { GatewayChild } from './gateway-child.ts';
import { ServerCertificate } from './server-certificate.ts';

/** Between two looks at the own replica. `ringfs gateway` wakes the keeper after a change. */
const INTERVAL_MS = 5_000;
/** Between two questions to the leader, of which a large cluster must not get many. */
const LEADER_INTERVAL_MS = 60_000;
const LEADER_TIMEOUT_MS = 3_000;

const LOCKED = {
  state: 'failed',
  problem: 'its key does not open the settings',
  advice: 'give it the newest key of the cluster, or run: ringfs gateway enable --new-authority',
};

type Options = Pick<
  ServerOptions,
  'id' | 'roles' | 'listen' | 'advertise' | 'contacts' | 'keys' | 'leavesGateway'
>;

interface Seen {
  readonly stored: StoredGateway;
  /** Names the content key of the cluster. */
  readonly contentKey: string | undefined;
}

const withPort = (address: string, port: number): string => address.replace(/\d+$/, String(port));

/** Makes one server follow the settings of `ringfs gateway enable`. */
export class GatewayKeeper extends Chore {
  readonly #c: ServiceComponents;
  readonly #options: Options;
  readonly #members: () => readonly { readonly address: string }[];
  readonly #certificate: ServerCertificate;
  #child: GatewayChild | undefined;
  #status: GatewayStatus = { state: 'off', version: 0 };

  /** `members` are the metadata servers, as far as this server knows them. */
  constructor(
    components: ServiceComponents,
    options: Options,
    members: () => readonly { readonly address: string }[],
  ) {
    super(components, {
      intervalMs: INTERVAL_MS,
      failure: 'the settings of the gateway were not applied',
      run: () => this.#round(),
    });
    this.#c = components;
    this.#options = options;
    this.#members = members;
    const names = [hostname()].filter((name) => isAddress(`${name}:1`));
    this.#certificate = new ServerCertificate([splitAddress(options.advertise).host, ...names]);
  }

  /** A cluster without a key has no settings. */
  get #hasWork(): boolean {
    return this.#options.keys !== undefined && this.#options.leavesGateway !== true;
  }

  status(): GatewayStatus | undefined {
    const ownContentKey = this.#options.keys?.contentKey?.id;
    return this.#hasWork ? { ...this.#status, ...this.#child?.status, ownContentKey } : undefined;
  }

  /** Applies the settings now, in case they have changed. */
  look(): void {
    void this.wake();
  }

  /** Ends the gateway. It does not wait for a question to the leader. */
  async close(): Promise<void> {
    void this.stop();
    await this.#stopChild();
  }

  async #round(): Promise<number | undefined> {
    const hasMetadata = this.#options.roles.includes('meta');
    const seen = this.#hasWork ? await (hasMetadata ? this.#inReplica() : this.#atLeader()) : undefined;
    if (seen === undefined) return undefined;
    await this.#apply(seen);
    return hasMetadata ? undefined : LEADER_INTERVAL_MS;
  }

  async #inReplica(): Promise<Seen | undefined> {
    const replica = this.#c.replica();
    if (replica === undefined) return undefined;
    const stored = await new SettingStore(GATEWAY, rowsOfReplica(replica), this.#c.wrap()).read();
    return { stored, contentKey: (await readCluster(replica.state))?.contentKey };
  }

  /** Undefined without a leader. */
  async #atLeader(): Promise<Seen | undefined> {
    const cluster = new ClusterClient(this.#addresses(), LEADER_TIMEOUT_MS);
    try {
      const { gateway } = await cluster.leaderStatus();
      // A leader of an earlier release has no settings.
      if (gateway === undefined) return undefined;
      const stored = await new SettingStore(GATEWAY, rowsAtLeader(cluster), this.#c.wrap()).read();
      return { stored, contentKey: gateway.neededContentKey };
    } catch (error) {
      if (error instanceof CliError) return undefined;
      throw error;
    }
  }

  #addresses(): string[] {
    const known = this.#members().flatMap(({ address }) => address || []);
    return known.length > 0 ? known : [...this.#options.contacts];
  }

  async #apply({ stored: { row, settings, isLocked }, contentKey }: Seen): Promise<void> {
    const known = { version: row.version, neededContentKey: contentKey };
    if (settings?.isEnabled !== true) {
      await this.#stopChild();
      this.#status = { ...known, ...(isLocked ? LOCKED : { state: 'off' }) };
      return;
    }
    const { id, listen, advertise, keys } = this.#options;
    const url = `https://${withPort(advertise, settings.port)}`;
    const { certificate, expiresSec } = this.#certificateOf(settings);
    const isKeyless = contentKey !== undefined && keys?.contentKey?.id !== contentKey;
    // A running gateway would keep a content key that the operator has taken away.
    if (isKeyless || url !== this.#status.url) await this.#stopChild();
    const state = isKeyless ? 'keyless' : 'starting';
    this.#status = { ...known, state, url, certificateExpiresSec: expiresSec };
    if (isKeyless || this.signal.aborted) return;
    const [addresses, { version }] = [this.#addresses(), row];
    const task = { id, listen: withPort(listen, settings.port), addresses, certificate, version };
    this.#child ??= new GatewayChild(this.#c, task);
    this.#child.update(task);
  }

  #certificateOf(settings: GatewaySettings): ReturnType<ServerCertificate['of']> {
    return this.#certificate.of(settings, msOfInstant(this.#c.timers.wallTime()));
  }

  async #stopChild(): Promise<void> {
    await this.#child?.stop();
    this.#child = undefined;
  }
}
