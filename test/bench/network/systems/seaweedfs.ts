import { ACCESS_KEY, type Access, SECRET } from '../../interfaces/row.ts';
import { S3Store } from '../../interfaces/stores/s3.ts';
import type { Site } from '../site.ts';
import type { Recipe } from './recipe.ts';

/** One more copy, on another server of the same rack. */
const TWO_COPIES = '001';
const [MASTER_PORT, VOLUME_PORT, FILER_PORT, S3_PORT, DAV_PORT] = [9333, 8080, 8888, 8333, 7333];
/** A server's port for gRPC lies so much above its port for HTTP. */
const GRPC_OFFSET = 10_000;

export const seaweedfs: Recipe = {
  name: 'SeaweedFS',
  programs: ['weed'],
  versionCommand: ['weed', 'version'],
  setup: {
    servers: 'one master, one filer, three volume servers',
    syncs: 'nothing',
    encrypts: 'nothing',
    checksum: 'CRC-32C',
  },
  async start(site) {
    await startSeaweedServers(site);
    for (const directory of site.mountPoints) {
      await site.clients.run('mkdir', `${directory}-cache`);
      const own = [`-dir=${directory}`, `-cacheDir=${directory}-cache`, `-localSocket=${directory}.sock`];
      site.clients.start(
        'weed',
        'mount',
        `-filer=${site.master}:${FILER_PORT}`,
        '-filer.path=/bench',
        `-replication=${TWO_COPIES}`,
        ...own,
      );
    }
  },
};

export async function startSeaweedServers(site: Site, filerFlags: readonly string[] = []): Promise<void> {
  const { servers } = site;
  const master = `-master=${site.master}:${MASTER_PORT}`;
  servers.start(
    'weed',
    'master',
    `-ip=${site.master}`,
    `-mdir=${await site.disk('master')}`,
    '-peers=none',
    '-telemetry=false',
    `-defaultReplication=${TWO_COPIES}`,
    '-volumeSizeLimitMB=4096',
  );
  await servers.untilListening(site.master, MASTER_PORT + GRPC_OFFSET);
  for (const host of site.hosts) {
    servers.start('weed', 'volume', master, `-ip=${host}`, `-dir=${await site.disk(host)}`, '-max=100');
  }
  for (const host of site.hosts) await servers.untilListening(host, VOLUME_PORT);
  servers.start(
    'weed',
    'filer',
    master,
    `-ip=${site.master}`,
    `-defaultStoreDir=${await site.disk('filer')}`,
    `-defaultReplicaPlacement=${TWO_COPIES}`,
    `-localSocket=${site.disks}/filer.sock`,
    ...filerFlags,
  );
  await servers.untilListening(site.master, FILER_PORT + GRPC_OFFSET);
}

/** Starts the servers with gateways for S3 and WebDAV, and makes the bucket. */
export async function startSeaweedGateways(site: Site): Promise<Access> {
  const { gateways, master, folder } = site;
  await startSeaweedServers(site);
  const credentials = [{ accessKey: ACCESS_KEY, secretKey: SECRET }];
  const identities = [{ name: 'bench', credentials, actions: ['Admin'] }];
  const config = site.file('identities.json', [JSON.stringify({ identities })]);
  const common = [`-filer=${master}:${FILER_PORT}`, `-ip.bind=${master}`];
  gateways.start(
    'weed',
    's3',
    ...common,
    `-config=${config}`,
    '-port.iceberg=0',
    `-localSocket=${folder}/s3.sock`,
  );
  gateways.start('weed', 'webdav', ...common, `-replication=${TWO_COPIES}`, `-cacheDir=${folder}`);
  for (const port of [S3_PORT, DAV_PORT]) await site.clients.untilListening(master, port);
  const urlOf = (port: number): string => `http://${master}:${port}`;
  const access = { s3: urlOf(S3_PORT), dav: urlOf(DAV_PORT), files: urlOf(FILER_PORT) };
  await using store = new S3Store(access);
  await store.makeBucket();
  return access;
}
