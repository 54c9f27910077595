import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { ownKeyFile } from '../io/os/own-clusters.ts';
import { systemRandom } from '../io/os/system-random.ts';
import { formatClusterKey, SECRET_BYTES } from '../io/tls/cluster-key.ts';
import { contentKeyLine, formatContentKey } from '../io/tls/content-key.ts';
import { readKeyFile } from '../io/tls/key-ring.ts';

export const PRIVATE_FILE = 0o600;
const PRIVATE_FOLDER = 0o700;

export const newKey = (): string => `${formatClusterKey(systemRandom.bytes(SECRET_BYTES))}\n`;

/** `encrypt`: with a content key. */
export const newKeyFile = (encrypt: boolean): string =>
  encrypt ? `${newKey()}${formatContentKey(systemRandom.bytes(SECRET_BYTES))}\n` : newKey();

export function writeNewKey(file: string, encrypt: boolean): void {
  writeFileSync(file, newKeyFile(encrypt), { flag: 'wx', mode: PRIVATE_FILE, flush: true });
}

/** Whether the key of the cluster in `data` has a content key. */
export function hasContentKey(data: string): boolean {
  const file = ownKeyFile(data);
  return existsSync(file) && contentKeyLine(readKeyFile(file)) !== undefined;
}

/**
 * The key of the cluster in `data`, which is made if there is none. `encrypt`: with a content key.
 */
export function makeOwnKey(data: string, encrypt: boolean): string {
  const file = ownKeyFile(data);
  mkdirSync(path.dirname(file), { recursive: true, mode: PRIVATE_FOLDER });
  try {
    writeNewKey(file, encrypt);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
  }
  return file;
}
