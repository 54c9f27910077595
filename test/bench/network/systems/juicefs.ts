import { randomUUID } from 'node:crypto';
import type { Recipe } from './recipe.ts';
import { startSeaweedServers } from './seaweedfs.ts';

const [S3_PORT, REDIS_PORT] = [8333, 6379];

/** It gets a SeaweedFS of its own, so that the CPU time of its servers is known. */
export const juicefs: Recipe = {
  name: 'JuiceFS',
  programs: ['juicefs', 'redis-server', 'weed'],
  versionCommand: ['juicefs', 'version'],
  setup: {
    servers: 'one Redis, and the S3 of a SeaweedFS',
    syncs: 'metadata, on one server',
    encrypts: 'nothing',
    checksum: 'CRC-32C',
  },
  async start(site) {
    const [accessKey, secretKey] = ['bench', randomUUID()];
    const identity = { name: 'bench', credentials: [{ accessKey, secretKey }], actions: ['Admin'] };
    const identities = site.file('s3.json', [JSON.stringify({ identities: [identity] })]);
    site.servers.start(
      'redis-server',
      site.file('redis.conf', [
        `bind ${site.master}`,
        'protected-mode no',
        `dir ${await site.disk('redis')}`,
        'appendonly yes',
        'appendfsync always',
        'save ""',
      ]),
    );
    await startSeaweedServers(site, [
      '-s3',
      `-s3.config=${identities}`,
      `-s3.localSocket=${site.disks}/s3.sock`,
      '-s3.port.iceberg=0',
    ]);
    for (const port of [S3_PORT, REDIS_PORT]) await site.clients.untilListening(site.master, port);

    const metadata = `redis://${site.master}:${REDIS_PORT}/0`;
    const store = [
      '--storage=minio',
      `--bucket=http://${site.master}:${S3_PORT}/bench`,
      `--access-key=${accessKey}`,
      `--secret-key=${secretKey}`,
    ];
    await site.clients.until('juicefs', 'format', '--no-agent', ...store, metadata, 'bench');
    for (const directory of site.mountPoints) {
      // The supervisor process would leave a socket in /tmp.
      site.clients.start(
        'env',
        'JFS_SUPERVISOR=none',
        'juicefs',
        'mount',
        '--no-agent',
        '--no-usage-report',
        '--no-syslog',
        `--cache-dir=${directory}-cache`,
        metadata,
        directory,
      );
    }
  },
};
