import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { after, before, test } from 'node:test';
import type { S3 } from '@aws-sdk/client-s3';
import fc from 'fast-check';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';

let fixture: S3Fixture;
let s3: S3;
let buckets = 0;

before(async () => {
  fixture = await S3Fixture.start();
  s3 = fixture.client();
});
after(() => fixture.close());

async function newBucket(): Promise<string> {
  const Bucket = `bucket-${buckets++}`;
  await s3.createBucket({ Bucket });
  return Bucket;
}

async function keysOf(Bucket: string, more: object = {}): Promise<string[]> {
  const keys: string[] = [];
  let ContinuationToken: string | undefined;
  do {
    const page = await s3.listObjectsV2({ Bucket, ContinuationToken, MaxKeys: 2, ...more });
    keys.push(...(page.Contents ?? []).map(({ Key = '' }) => Key));
    ContinuationToken = page.NextContinuationToken;
  } while (ContinuationToken !== undefined);
  return keys;
}

test('a bucket lists exactly the keys that were put, and deleting them at once empties it', async () => {
  const key = fc.constantFrom('a/', 'a/b/', 'a/b/c/', 'a/b/c/file', 'a/b-file', 'a/d/file', 'e/');
  const steps = fc.array(fc.record({ Key: key, put: fc.boolean() }), { minLength: 6, maxLength: 12 });
  await fc.assert(
    fc.asyncProperty(steps, async (all) => {
      const Bucket = await newBucket();
      const model = new Set<string>();
      for (const { Key, put } of all) {
        await (put ? s3.putObject({ Bucket, Key, Body: Buffer.alloc(0) }) : s3.deleteObject({ Bucket, Key }));
        if (put) model.add(Key);
        else model.delete(Key);
      }
      assert.deepEqual(await keysOf(Bucket), [...model].sort());
      const inside = [...model].filter((each) => /^a\/[^/]*$/.test(each));
      assert.deepEqual(await keysOf(Bucket, { Prefix: 'a/', Delimiter: '/' }), inside.sort());
      await Promise.all([...model].map((Key) => s3.deleteObject({ Bucket, Key })));
      await s3.deleteBucket({ Bucket });
    }),
    { numRuns: 12 },
  );
});

test('a folder object has metadata, which a copy takes and an upload replaces', async () => {
  const Bucket = await newBucket();
  const metadataOf = async (Key: string) => (await s3.headObject({ Bucket, Key })).Metadata;
  await s3.putObject({ Bucket, Key: 'home/file', Body: 'x' });
  const home = { Bucket, Key: 'home/', Body: Buffer.alloc(0) };
  await s3.putObject({ ...home, IfNoneMatch: '*', Metadata: { uid: '1000', mode: '16832' } });
  await assert.rejects(s3.putObject({ ...home, IfNoneMatch: '*' }), { name: 'PreconditionFailed' });
  await assert.rejects(s3.deleteObject({ ...home, IfMatch: '"0"' }), { name: 'PreconditionFailed' });
  await s3.copyObject({ Bucket, Key: 'other/', CopySource: `${Bucket}/home/` });
  await s3.putObject({ ...home, Metadata: { uid: '0' } });
  assert.deepEqual(await metadataOf('other/'), { uid: '1000', mode: '16832' });
  assert.deepEqual(await metadataOf('home/'), { uid: '0' });
  const withContent = s3.copyObject({ Bucket, Key: 'third/', CopySource: `${Bucket}/home/file` });
  await assert.rejects(withContent, { name: 'InvalidArgument' });
  assert.deepEqual(await keysOf(Bucket), ['home/', 'home/file', 'other/']);
});

test('an upload makes its directories only when it succeeds', async () => {
  const Bucket = await newBucket();
  const object = { Bucket, Key: 'new/deep/file', Body: 'x' };
  await assert.rejects(s3.putObject({ ...object, ContentMD5: `${'A'.repeat(22)}==` }), { name: 'BadDigest' });
  await assert.rejects(s3.putObject({ ...object, ContentMD5: 'x' }), { name: 'InvalidDigest' });
  await assert.rejects(s3.putObject({ ...object, IfMatch: '"0"' }), { name: 'NoSuchKey' });
  const Body = new PassThrough();
  const running = s3.putObject({ ...object, Body, ContentLength: 200_001 });
  Body.write(Buffer.alloc(200_000));
  // A gateway that dies now leaves nothing either.
  while (fixture.server.stats().receivedBytes < 100_000) assert.deepEqual(await keysOf(Bucket), []);
  assert.deepEqual(await keysOf(Bucket), []);
  Body.end('x');
  await running;
  assert.deepEqual(await keysOf(Bucket), [object.Key]);
});
