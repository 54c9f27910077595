/** RingFS for the rows of the interfaces, in each of its layouts. */
import { mkdirSync, readFileSync } from 'node:fs';
import { until } from '../../../support/processes/test-cluster.ts';
import { ACCESS_KEY, type Access, type Layout, type Part, SECRET } from '../../interfaces/row.ts';
import { HttpClient } from '../../interfaces/stores/http.ts';
import { BUCKET, S3Store } from '../../interfaces/stores/s3.ts';
import type { Site } from '../site.ts';
import type { Service } from './recipe.ts';
import { type Cluster, type ClusterOptions, mount, ringfs, startCluster } from './ringfs.ts';
import { startSeaweedGateways } from './seaweedfs.ts';

const [HTTP_PORT, S3_PORT, REDIS_PORT, STANDBY_PORT] = [7080, 7090, 6379, 7500];

/**
 * The reads of a tier must not come from a cache, and the conversion must not wait for its limit.
 */
const TIER_FLAGS = ['--repair-rate=1G', '--tier-cache=0'];

const OPTIONS: Partial<Record<Layout, ClusterOptions>> = {
  encrypted: { keyFlags: ['--encrypt'] },
  code: { serverFlags: TIER_FLAGS },
  bucket: {
    serverFlags: TIER_FLAGS,
    environment: [
      `AWS_ACCESS_KEY_ID=${ACCESS_KEY}`,
      `AWS_SECRET_ACCESS_KEY=${SECRET}`,
      'AWS_REGION=us-east-1',
    ],
  },
};

const cliOf = ({ command, servers, keyFile }: Cluster): string[] => [
  command,
  `--servers=${servers}`,
  `--key=${keyFile}`,
];

export function ringfsService(name: string, command: string, layout: Layout): Service {
  const { versionCommand, setup } = ringfs(name, command);
  return {
    name,
    programs: layout === 'bucket' ? [command, 'weed'] : [command],
    versionCommand,
    syncs: setup.syncs,
    async start(site, parts) {
      const [cluster, standby, store] = await Promise.all([
        startCluster(site, command, OPTIONS[layout]),
        layout === 'mirrored' ? startCluster(site, command, { port: STANDBY_PORT }) : undefined,
        layout === 'bucket' ? startSeaweedGateways(site) : undefined,
      ]);
      const addTier = (...words: string[]): Promise<void> =>
        site.clients.run(...cliOf(cluster), 'tier', 'add', 'cold', ...words);
      if (layout === 'code') await addTier('--code=2+1', '--after=0');
      if (store) await addTier(`s3://${BUCKET}/tier`, `--endpoint=${store.s3}`, '--write-through');
      const [mounts, gateway] = await Promise.all([
        startMounts(site, cluster, parts),
        parts.has('gateway') ? startGateway(site, cluster) : {},
      ]);
      return {
        ...cluster,
        ...gateway,
        cli: cliOf(cluster),
        mounts,
        metrics: [...cluster.metrics, ...(standby?.metrics ?? [])],
        ...(standby && { standby: { ...standby, cli: cliOf(standby) } }),
      };
    },
  };
}

async function startMounts(site: Site, cluster: Cluster, parts: ReadonlySet<Part>) {
  const [writer, reader] = site.mountPoints;
  const synchronous = `${site.folder}/synchronous`;
  mkdirSync(synchronous);
  if (parts.has('synchronous mount')) await mount(site, cluster, synchronous, 'synchronous');
  for (const directory of parts.has('mounts') ? site.mountPoints : []) {
    await mount(site, cluster, directory, 'write-behind');
  }
  return { writer, reader, synchronous };
}

/** It asks for a login, and speaks in the clear as the peers do. */
async function startGateway(site: Site, cluster: Cluster): Promise<Access> {
  const { master, clients } = site;
  const keys = site.file('s3-keys.json', [
    JSON.stringify({ keys: [{ accessKey: ACCESS_KEY, secretKey: SECRET }] }),
  ]);
  const [command, ...clusterFlags] = cliOf(cluster);
  site.gateways.start(
    command!,
    'server',
    ...clusterFlags,
    '--id=gateway',
    '--roles=gateway',
    '--insecure',
    `--http-listen=${master}:${HTTP_PORT}`,
    '--http-login',
    `--s3-listen=${master}:${S3_PORT}`,
    `--s3-keys=${keys}`,
    `--redis-listen=${master}:${REDIS_PORT}`,
    `--redis-password-file=${site.file('password', [SECRET])}`,
  );
  const tokenFile = site.file('token', []);
  // Release 0.4.0 lacks `--root`, and makes such a name without it.
  const add = [...cliOf(cluster), 'client', 'add', 'bench', '--token'];
  await clients.run('sh', '-c', '{ "$@" --root || "$@"; } >"$0"', tokenFile, ...add);
  const page = `http://${master}:${HTTP_PORT}`;
  await using health = new HttpClient(page);
  await until('the gateway has found its cluster', () => health.get('healthz').catch(() => undefined));
  const access = {
    page,
    dav: `${page}/dav`,
    files: `${page}/v1/files`,
    token: readFileSync(tokenFile, 'utf8').trim(),
    s3: `http://${master}:${S3_PORT}`,
    redis: `redis://${master}:${REDIS_PORT}`,
  };
  await using store = new S3Store(access);
  await store.makeBucket();
  return access;
}
