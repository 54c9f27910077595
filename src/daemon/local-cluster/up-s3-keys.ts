import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { writeStateFileSync } from '../../io/os/state-file.ts';
import type { Logger } from '../../ports/logger.ts';
import { S3KeysFile } from '../gateway/s3-keys-file.ts';

/** The file of `ringfs up --s3-keys`. */
export const ownS3KeysFile = (data: string): string => path.join(data, 'keys', 's3-keys.yaml');

/**
 * Gives the cluster in `data` a random key if `file` is its own one and is missing. Throws CliError
 * if the file cannot be used.
 */
export async function prepareS3Keys(data: string, file: string, logger: Logger): Promise<void> {
  if (file === ownS3KeysFile(data) && !existsSync(file)) {
    // As long as the keys of AWS, and without characters that a shell or a URL would mind.
    const [accessKey, secretKey] = [randomBytes(7), randomBytes(20)].map((bytes) => bytes.toString('hex'));
    const text = `keys:\n  - accessKey: RINGFS${accessKey?.toUpperCase()}\n    secretKey: ${secretKey}\n`;
    mkdirSync(path.dirname(file), { recursive: true, mode: 0o700 });
    // A full disk must not leave half a file under the final name.
    writeStateFileSync(file, text, 0o600);
  }
  await S3KeysFile.open(file, logger);
}
