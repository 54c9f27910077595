import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { S3KeysFile } from '../../../../src/daemon/gateway/s3-keys-file.ts';
import { prepareS3Keys, upOptions } from '../../../../src/daemon/local-cluster/up-options.ts';
import { cliError } from '../../../support/cli/cli-errors.ts';
import { upFlags } from '../../../support/cli/command-line.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const data = mkdtempSync(path.join(tmpdir(), 'ringfs-s3-keys-'));
const logger = new RecordingLogger();
after(() => rmSync(data, { recursive: true }));

const keysFile = (...args: string[]): string | undefined =>
  upOptions(upFlags('--data', data, ...args), () => 'id').s3Keys;

test('ringfs up --s3-keys makes a private key once', async () => {
  const file = keysFile('--s3-keys', '--s3-port', '9000') ?? '';
  await prepareS3Keys(data, file, logger);
  const text = readFileSync(file, 'utf8');
  const [, accessKey = '', secret] = /accessKey: (\w{20})\n +secretKey: (\w{40})\n/.exec(text) ?? [];
  assert.ok(secret !== undefined, text);
  assert.equal((await (await S3KeysFile.open(file, logger)).find(accessKey))?.secret, secret);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  await prepareS3Keys(data, file, logger);
  assert.equal(readFileSync(file, 'utf8'), text);
});

test('a file that the user names must exist, and keys need S3', async () => {
  const file = keysFile('--s3-port', '9000', '--s3-keys', path.join(data, 'mistyped')) ?? '';
  await assert.rejects(prepareS3Keys(data, file, logger), cliError(/mistyped cannot be used/));
  assert.ok(!existsSync(file));
  assert.throws(() => keysFile('--s3-keys'), cliError(/--s3-keys is for S3/, 2));
  assert.equal(keysFile('--s3-port', '9000'), undefined);
});
