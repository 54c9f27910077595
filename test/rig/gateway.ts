import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { ACCESS_KEY, type Access, SECRET } from '../bench/interfaces/row.ts';
import { RINGFS_SCRIPT } from '../support/processes/test-cluster.ts';

/** A gateway of the rig's cluster on a spare machine, with all of its protocols. */

const [HTTP_PORT, S3_PORT, REDIS_PORT] = [8080, 9000, 6379];

/** Writes the gateway's secrets, and returns its command. `data` is one folder by two paths. */
export function gatewayArgs(
  host: string,
  servers: string,
  data: { readonly here: string; readonly inside: string },
): string[] {
  const keys = JSON.stringify({ keys: [{ accessKey: ACCESS_KEY, secretKey: SECRET }] });
  writeFileSync(path.join(data.here, 'keys.json'), keys, { mode: 0o600 });
  writeFileSync(path.join(data.here, 'password'), SECRET, { mode: 0o600 });
  return [
    ...['server', '--id', 'gateway', '--roles', 'gateway', '--servers', servers, '--insecure'],
    ...['--http-listen', `${host}:${HTTP_PORT}`, '--http-login'],
    ...['--s3-listen', `${host}:${S3_PORT}`, '--s3-keys', `${data.inside}/keys.json`],
    ...['--redis-listen', `${host}:${REDIS_PORT}`, '--redis-password-file', `${data.inside}/password`],
  ];
}

export function accessTo(host: string, servers: string, keyFile: string, token: string): Access {
  const page = `http://${host}:${HTTP_PORT}`;
  return {
    ...{ command: RINGFS_SCRIPT, cli: [RINGFS_SCRIPT, `--servers=${servers}`, `--key=${keyFile}`] },
    ...{ servers, keyFile, token, page, dav: `${page}/dav`, files: `${page}/v1/files` },
    ...{ s3: `http://${host}:${S3_PORT}`, redis: `redis://${host}:${REDIS_PORT}` },
  };
}
