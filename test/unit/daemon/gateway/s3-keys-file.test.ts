import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { S3KeysFile } from '../../../../src/daemon/gateway/s3-keys-file.ts';
import { savedForms } from '../../../support/cli/saved-forms.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-keys-'));
after(() => rmSync(folder, { recursive: true }));
const file = path.join(folder, 'keys.yaml');

const write = (text: string | Buffer, mode = 0o600): void => {
  writeFileSync(file, text);
  chmodSync(file, mode);
};
const open = (): Promise<S3KeysFile> => S3KeysFile.open(file, new RecordingLogger());

const KEYS = `keys:
  - { accessKey: admin, secretKey: long enough }
  - { accessKey: backup, secretKey: long enough, buckets: [backups] }
  - { accessKey: reports, secretKey: long enough, buckets: [docs], readOnly: true }
`;

test('each key has its buckets', async () => {
  write(KEYS);
  const keys = await open();
  const rights = async (key: string, bucket: string): Promise<unknown> => {
    const access = await keys.find(key);
    return [access?.mayRead(bucket), access?.mayWrite(bucket)];
  };
  assert.deepEqual(await rights('admin', 'docs'), [true, true]);
  assert.deepEqual(await rights('backup', 'docs'), [false, false]);
  assert.deepEqual(await rights('backup', 'backups'), [true, true]);
  assert.deepEqual(await rights('reports', 'docs'), [true, false]);
  assert.equal(await keys.find('nobody'), undefined);
});

test('a file that is open to others, missing or wrong is refused, and says what to do', async () => {
  write(KEYS, 0o640);
  await assert.rejects(open(), { hint: `run: chmod 600 ${file}` });
  write('keys:\n  - { accessKey: a, secretKey: short }\n');
  await assert.rejects(open(), /needs at least 8 characters/);
  write(`${KEYS}  - { accessKey: admin, secretKey: another one }\n`);
  await assert.rejects(open(), /the same accessKey twice/);
  write('keys: [');
  await assert.rejects(open(), /cannot be used/);
  rmSync(file);
  await assert.rejects(open(), /no such file/);
});

test('a changed file counts at once, unless it is wrong', async () => {
  write(KEYS);
  const keys = await open();
  write('keys: [');
  assert.notEqual(await keys.find('admin'), undefined);
  write('keys:\n  - { accessKey: new, secretKey: long enough }\n');
  assert.equal(await keys.find('admin'), undefined);
  assert.notEqual(await keys.find('new'), undefined);
});

test('keys stay as they are written, in each way to save the file', async () => {
  const text = 'keys:\n- {access_key: 007, secret-key: 012345678.10, buckets: [2026.10], read-only: yes}\n';
  for (const [name, bytes] of savedForms(text)) {
    write(bytes);
    const access = await (await open()).find('007');
    const found = [access?.secret, access?.mayRead('2026.10'), access?.mayWrite('2026.10')];
    assert.deepEqual(found, ['012345678.10', true, false], name);
  }
});

test('an error names the place, and does not show a secret', async () => {
  write('keys:\n- {accessKey: a, secretKey: long enough, bucket: [b]}\n');
  await assert.rejects(open(), /keys\[0\]: unknown key 'bucket'; did you mean buckets\?/);
  for (const secret of [
    '"hunter22',
    '*hunter22',
    '"hunter\\22"',
    '|hunter22',
    '@hunter22',
    '!a!hunter22',
    'a: hunter22',
  ]) {
    write(`keys:\n- accessKey: a\n  secretKey: ${secret}\n`);
    await assert.rejects(open(), ({ message }: Error) => !message.includes('hunter'), secret);
  }
});
