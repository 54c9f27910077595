import { writeFileSync } from 'node:fs';
import path from 'node:path';

/** The S3 store of a rig is the gateway of another cluster, with one server on a spare machine. */

export const STORE_PORT = 9000;
const ACCESS_KEY = 'RIGACCESSKEY';
const SECRET_KEY = 'the-secret-key-of-the-rig';

/** For all servers, so that none looks for a key elsewhere. */
export const STORE_ENVIRONMENT = {
  AWS_ACCESS_KEY_ID: ACCESS_KEY,
  AWS_SECRET_ACCESS_KEY: SECRET_KEY,
  AWS_EC2_METADATA_DISABLED: 'true',
};

/**
 * Writes the store's keys, and returns its command. `data` is one folder, here and on its machine.
 */
export function storeArgs(
  name: string,
  address: string,
  data: { readonly here: string; readonly inside: string },
): string[] {
  const keys = `keys:\n  - accessKey: ${ACCESS_KEY}\n    secretKey: ${SECRET_KEY}\n`;
  writeFileSync(path.join(data.here, 'keys.yaml'), keys, { mode: 0o600 });
  return [
    ...['server', '--id', name, '--cluster-id', 'store', '--roles', 'meta,block,gateway', '--replicas', '1'],
    ...['--listen', address, '--peers', `${name}=${address}`, '--data', `${data.inside}/store`],
    ...['--http-listen', 'none', '--s3-listen', `${address.split(':')[0]}:${STORE_PORT}`],
    ...['--s3-keys', `${data.inside}/keys.yaml`, '--insecure'],
  ];
}
