import type { Site } from '../site.ts';
import type { Recipe } from './recipe.ts';

/** One more copy, on another server of the same rack. */
const TWO_COPIES = '001';
const [MASTER_PORT, VOLUME_PORT, FILER_PORT] = [9333, 8080, 8888];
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
