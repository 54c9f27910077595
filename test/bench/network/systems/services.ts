/** The peers of the rows of the interfaces. */
import { connectToLeader, memberArguments } from '../../etcd.ts';
import { type PeerKey, SECRET } from '../../interfaces/row.ts';
import { PEERS } from './peers.ts';
import type { Recipe, Service } from './recipe.ts';
import { startSeaweedGateways } from './seaweedfs.ts';

const [DAV_PORT, PAGE_PORT, RSYNC_PORT, ETCD_PORT, REDIS_PORT] = [8080, 8081, 873, 2379, 6379];

const mounted = (recipe: Recipe): Service => ({
  ...recipe,
  syncs: recipe.setup.syncs,
  async start(site) {
    await recipe.start(site);
    await site.untilMounted();
    const [writer, reader] = site.mountPoints;
    return { mounts: { writer, reader, synchronous: writer } };
  },
});

/** A peer that has no server. */
const local = (name: string, program: string, versionFlag: string): Service => ({
  name,
  programs: [program],
  versionCommand: [program, versionFlag],
  syncs: 'all, on the local disk',
  start: () => Promise.resolve({}),
});

const rclone: Service = {
  name: 'rclone',
  programs: ['rclone'],
  versionCommand: ['rclone', 'version'],
  oldestVersion: '1.72.0',
  syncs: 'nothing',
  async start(site) {
    const root = await site.disk('files');
    const serve = async (protocol: string, port: number): Promise<string> => {
      site.servers.start('rclone', 'serve', protocol, root, `--addr=${site.master}:${port}`);
      await site.clients.untilListening(site.master, port);
      return `http://${site.master}:${port}`;
    };
    const [dav, page] = await Promise.all([serve('webdav', DAV_PORT), serve('http', PAGE_PORT)]);
    return { dav, page };
  },
};

const rsync: Service = {
  name: 'rsync',
  programs: ['rsync'],
  versionCommand: ['rsync', '--version'],
  oldestVersion: '3.2.4',
  syncs: 'each file, on one server',
  async start(site) {
    const settings = ['uid = 0', 'gid = 0', 'use chroot = no', 'reverse lookup = no', 'read only = no'];
    const config = site.file('rsyncd.conf', [...settings, '[files]', `path = ${await site.disk('files')}`]);
    site.servers.start('rsync', '--daemon', '--no-detach', `--config=${config}`, `--address=${site.master}`);
    await site.clients.untilListening(site.master, RSYNC_PORT);
    return { rsync: `rsync://${site.master}/files` };
  },
};

const etcd: Service = {
  name: 'etcd',
  programs: ['etcd'],
  versionCommand: ['etcd', '--version'],
  syncs: 'all, on two of three servers',
  async start(site) {
    const members = site.hosts.map((host) => ({ host, port: ETCD_PORT }));
    for (const at of members.keys()) {
      site.servers.start('etcd', ...memberArguments(members, at, `${site.disks}/e${at}`));
    }
    for (const { host, port } of members) await site.clients.untilListening(host, port);
    const addresses = members.map(({ host, port }) => `${host}:${port}`);
    (await connectToLeader(addresses)).close();
    return { etcd: addresses };
  },
};

const redis: Service = {
  name: 'Redis',
  programs: ['redis-server'],
  versionCommand: ['redis-server', '--version'],
  syncs: 'all, on one server',
  async start(site) {
    const durable = [`dir ${await site.disk('redis')}`, 'appendonly yes', 'appendfsync always', 'save ""'];
    const config = site.file('redis.conf', [`bind ${site.master}`, `requirepass ${SECRET}`, ...durable]);
    site.servers.start('redis-server', config);
    await site.clients.untilListening(site.master, REDIS_PORT);
    return { redis: `redis://${site.master}:${REDIS_PORT}` };
  },
};

/** By their names in `--systems`. */
export const SERVICES: Readonly<Record<Exclude<PeerKey, 'default'>, Service>> = {
  moosefs: mounted(PEERS['moosefs']!),
  cephfs: mounted(PEERS['cephfs']!),
  seaweedfs: { ...mounted(PEERS['seaweedfs']!), start: startSeaweedGateways },
  rclone,
  rsync,
  etcd,
  redis,
  restic: { ...local('restic', 'restic', 'version'), oldestVersion: '0.16.0' },
  disk: local('coreutils', 'cp', '--version'),
};
