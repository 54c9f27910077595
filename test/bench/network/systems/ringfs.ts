import { type Mode, modeOption } from '../../../support/processes/mount-mode.ts';
import type { Site } from '../site.ts';
import type { Recipe } from './recipe.ts';

interface Variant {
  readonly mode?: Mode;
  /** The mounts have the key of a machine, so the cases run as its squashed root. */
  readonly isSquashed?: boolean;
}

export const ringfs = (
  name: string,
  command: string,
  { mode = 'write-behind', isSquashed = false }: Variant = {},
): Recipe => ({
  name,
  programs: [command],
  versionCommand: [command, 'version'],
  setup: {
    servers: 'three, each with metadata and blocks',
    syncs: 'content and metadata, on two servers',
    encrypts: 'all connections (TLS)',
    checksum: 'SHA-256',
  },
  async start(site) {
    const cluster = await startCluster(site, command);
    const { servers, keyFile: key } = cluster;
    const mountKey = isSquashed ? `${site.folder}/machine.key` : key;
    if (isSquashed) {
      const add = `umask 077; "$0" chmod 777 // --servers "$1" --key "$2"
        "$0" client add bench --machine --servers "$1" --key "$2" >"$3"`;
      await site.clients.run('sh', '-ec', add, command, servers, key, mountKey);
    }
    for (const directory of site.mountPoints) {
      await mount(site, { ...cluster, keyFile: mountKey }, directory, mode);
    }
  },
});

export interface Cluster {
  readonly command: string;
  readonly servers: string;
  readonly keyFile: string;
  /** The URLs of the servers' metrics. */
  readonly metrics: readonly string[];
}

export interface ClusterOptions {
  /** Each cluster of a site needs its own. */
  readonly port?: number;
  readonly keyFlags?: readonly string[];
  readonly serverFlags?: readonly string[];
  /** The servers' further variables, as NAME=VALUE. */
  readonly environment?: readonly string[];
}

/** A server's port for metrics lies so much above its main port. */
const METRICS_OFFSET = 80;

export async function startCluster(
  site: Site,
  command: string,
  options: ClusterOptions = {},
): Promise<Cluster> {
  const { port = 7400, keyFlags = [], serverFlags = [], environment = [] } = options;
  const keyFile = `${site.folder}/key-${port}`;
  await site.clients.run('sh', '-c', 'umask 077; "$@" >"$0"', keyFile, command, 'key', 'new', ...keyFlags);
  const addresses = site.hosts.map((host) => `${host}:${port}`);
  const metrics = site.hosts.map((host) => `${host}:${port + METRICS_OFFSET}`);
  const peers = addresses.map((address, at) => `s${at}=${address}`).join(',');
  const common = [`--peers=${peers}`, '--replicas=2', `--key=${keyFile}`, ...serverFlags];
  for (const [at, address] of addresses.entries()) {
    const own = [`--id=s${at}`, `--listen=${address}`, `--metrics-listen=${metrics[at]}`];
    site.servers.start(
      'env',
      ...environment,
      command,
      'server',
      ...own,
      `--data=${site.disks}/${port}-s${at}`,
      ...common,
    );
  }
  for (const host of site.hosts) await site.clients.untilListening(host, port);
  const servers = addresses.join(',');
  // The status can be ok while only two block nodes have joined.
  const isWhole = '"$0" status "$1" --key "$2" | grep "^ok: 3 of"';
  await site.clients.until('sh', '-c', isWhole, command, servers, keyFile);
  return { command, servers, keyFile, metrics: metrics.map((address) => `http://${address}`) };
}

export function mount(site: Site, cluster: Cluster, directory: string, mode: Mode): Promise<void> {
  const options = `key=${cluster.keyFile},nosharecache,${modeOption(mode)},log=${directory}.log`;
  return site.clients.run(cluster.command, 'mount', cluster.servers, directory, '-o', options);
}
