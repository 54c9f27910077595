import { randomUUID } from 'node:crypto';
import { MIB } from '../../../../src/base/limits.ts';
import type { Site } from '../site.ts';
import type { Recipe } from './recipe.ts';

/** Each OSD keeps its objects in a sparse file of this size. */
const OSD_BYTES = 100 * 1024 * MIB;

export const cephfs: Recipe = {
  name: 'CephFS',
  programs: ['ceph', 'monmaptool', 'ceph-mon', 'ceph-osd', 'ceph-mds', 'ceph-fuse'],
  versionCommand: ['ceph-mon', '--version'],
  setup: {
    servers: 'one monitor, one MDS, three OSDs',
    syncs: 'content and metadata, on two servers',
    encrypts: 'nothing',
    checksum: 'CRC-32C',
  },
  async start(site) {
    const fsid = randomUUID();
    const monitor = `v2:${site.master}:3300`;
    const config = `--conf=${await writeConfig(site, fsid, monitor)}`;
    const run = (program: string, ...args: string[]): Promise<void> =>
      site.servers.run(program, config, ...args);

    const map = `${site.disks}/monmap`;
    await run('monmaptool', '--create', '--fsid', fsid, '--addv', 'a', `[${monitor}]`, map);
    await run('ceph-mon', '--id=a', '--mkfs', '--monmap', map);
    await run('ceph-mon', '--id=a');
    await Promise.all(
      site.hosts.map(async (host, id) => {
        const uuid = randomUUID();
        await site.disk(`osd.${id}`);
        await run('ceph', 'osd', 'new', uuid, String(id));
        await run('ceph-osd', `--id=${id}`, '--mkfs', `--osd-uuid=${uuid}`, '--no-mon-config');
        await run('ceph-osd', `--id=${id}`, `--public-addr=${host}`, `--cluster-addr=${host}`);
      }),
    );
    await run('ceph', 'osd', 'pool', 'create', 'metadata', '8');
    await run('ceph', 'osd', 'pool', 'create', 'content', '32');
    await run('ceph', 'fs', 'new', 'bench', 'metadata', 'content');
    await run('ceph-mds', '--id=a', `--public-addr=${site.master}`);
    await site.servers.until('sh', '-c', 'ceph "$0" mds stat | grep up:active', config);
    for (const directory of site.mountPoints) await site.clients.run('ceph-fuse', config, directory);
  },
};

async function writeConfig(site: Site, fsid: string, monitor: string): Promise<string> {
  const settings = {
    fsid,
    mon_host: monitor,
    auth_cluster_required: 'none',
    auth_service_required: 'none',
    auth_client_required: 'none',
    osd_pool_default_size: 2,
    osd_pool_default_pg_autoscale_mode: 'off',
    // All OSDs have one host name, so the copies can only be on different OSDs.
    osd_crush_chooseleaf_type: 0,
    osd_memory_target: 1024 * MIB,
    bluestore_block_create: true,
    bluestore_block_size: OSD_BYTES,
    mon_data_avail_crit: 1,
    mon_data: await site.disk('mon'),
    mds_data: await site.disk('mds'),
    osd_data: `${site.disks}/$name`,
    run_dir: site.folder,
    crash_dir: site.folder,
    admin_socket: `${site.folder}/$name.$pid.sock`,
    log_file: `${site.folder}/$name.log`,
    mon_cluster_log_file: `${site.folder}/cluster.log`,
  };
  return site.file('ceph.conf', [
    '[global]',
    ...Object.entries(settings).map(([name, value]) => `${name} = ${value}`),
  ]);
}
