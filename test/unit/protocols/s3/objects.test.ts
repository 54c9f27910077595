import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import {
  CopyObjectCommand,
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListBucketsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';
import { bytes, ROOT } from '../../../support/mount/vfs-fixture.ts';

const Bucket = 'photos';
let fixture: S3Fixture;
let s3: S3Client;

before(async () => {
  fixture = await S3Fixture.start();
  s3 = fixture.client();
  await s3.send(new CreateBucketCommand({ Bucket }));
});
after(() => fixture.close());

const md5 = (data: string | Uint8Array): string => `"${createHash('md5').update(data).digest('hex')}"`;

const keysOf = async (): Promise<string[]> =>
  ((await s3.send(new ListObjectsV2Command({ Bucket }))).Contents ?? []).map(({ Key }) => Key ?? '');

test('an object is the file of its key, with its MD5 as ETag', async () => {
  const Body = randomBytes(100_000);
  const put = await s3.send(
    new PutObjectCommand({ Bucket, Key: 'a/b c/ü+', Body, Metadata: { color: 'blue' } }),
  );
  assert.equal(put.ETag, md5(Body));
  const got = await s3.send(new GetObjectCommand({ Bucket, Key: 'a/b c/ü+' }));
  assert.deepEqual(Buffer.from(await got.Body!.transformToByteArray()), Body);
  assert.equal(got.ETag, put.ETag);
  assert.deepEqual(got.Metadata, { color: 'blue' });
  const http = await fixture.http.ask('/v1/files/photos/a/b%20c/%C3%BC%2B');
  assert.deepEqual(http.body, Body);
  const range = await s3.send(new GetObjectCommand({ Bucket, Key: 'a/b c/ü+', Range: 'bytes=5-9' }));
  assert.deepEqual(Buffer.from(await range.Body!.transformToByteArray()), Body.subarray(5, 10));
});

test('an upload whose body differs from its checksum stores nothing', async () => {
  const wrong = new PutObjectCommand({ Bucket, Key: 'wrong', Body: 'one', ChecksumCRC32: 'AAAAAA==' });
  await assert.rejects(s3.send(wrong), { name: 'BadDigest' });
  assert.ok(!(await keysOf()).includes('wrong'));
});

test('every checksum that SDKs send is checked, in a header and behind a stream', async () => {
  for (const ChecksumAlgorithm of ['CRC32', 'CRC32C', 'SHA1', 'SHA256'] as const) {
    await s3.send(new PutObjectCommand({ Bucket, Key: 'checked', Body: 'content', ChecksumAlgorithm }));
    const Body = Readable.from([Buffer.from('con'), Buffer.from('tent')]);
    const streamed = new PutObjectCommand({
      Bucket,
      Key: 'checked',
      Body,
      ContentLength: 7,
      ChecksumAlgorithm,
    });
    assert.equal((await s3.send(streamed)).ETag, md5('content'));
  }
});

test('a file that a mount has changed gets another ETag, which is no MD5', async () => {
  const put = await s3.send(new PutObjectCommand({ Bucket, Key: 'shared', Body: 'from S3' }));
  const before = await s3.send(new HeadObjectCommand({ Bucket, Key: 'shared' }));
  assert.equal(before.ETag, put.ETag);
  const { other } = fixture.http;
  const bucket = await other.meta.lookup(ROOT_INO, bytes(Bucket));
  const file = await other.meta.lookup(bucket!.ino as Ino, bytes('shared'));
  const { handle } = await other.vfs.open(ROOT, file!.ino as Ino, O_RDWR);
  await other.vfs.write(ROOT, file!.ino as Ino, handle, 0, bytes('through a mount'));
  await other.vfs.flush(ROOT, file!.ino as Ino, handle);
  await other.vfs.release(file!.ino as Ino, handle);
  const after = await s3.send(new HeadObjectCommand({ Bucket, Key: 'shared' }));
  const http = await fixture.http.ask('/v1/files/photos/shared', { method: 'HEAD' });
  assert.equal(after.ETag, http.headers.etag);
  assert.match(after.ETag ?? '', /^"[0-9a-f]+-[0-9a-f]+"$/);
  const { Contents } = await s3.send(new ListObjectsV2Command({ Bucket, Prefix: 'shared' }));
  assert.deepEqual([Contents?.[0]?.ETag, Contents?.[0]?.Size], [after.ETag, 15]);
});

test('conditions hold for the object as it is when the upload ends', async () => {
  const put = (more: object): Promise<unknown> =>
    s3.send(new PutObjectCommand({ Bucket, Key: 'lock', Body: 'mine', ...more }));
  const outcomes = await Promise.allSettled(Array.from({ length: 5 }, () => put({ IfNoneMatch: '*' })));
  assert.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, 1);
  await assert.rejects(put({ IfNoneMatch: '*' }), { name: 'PreconditionFailed' });
  await put({ IfMatch: md5('mine') });
  await assert.rejects(put({ IfMatch: md5('another') }), { name: 'PreconditionFailed' });
  const absent = new PutObjectCommand({ Bucket, Key: 'absent', Body: '', IfMatch: md5('') });
  await assert.rejects(s3.send(absent), { name: 'NoSuchKey' });
});

test('an object is deleted only if it has the demanded ETag', async () => {
  for (const Key of ['kept', 'deleted']) await s3.send(new PutObjectCommand({ Bucket, Key, Body: Key }));
  const one = new DeleteObjectCommand({ Bucket, Key: 'kept', IfMatch: md5('older') });
  await assert.rejects(s3.send(one), { name: 'PreconditionFailed' });
  const Objects = [
    { Key: 'kept', ETag: md5('older') },
    { Key: 'deleted', ETag: md5('deleted') },
    { Key: 'kept', Size: 4 },
  ];
  const { Deleted, Errors } = await s3.send(new DeleteObjectsCommand({ Bucket, Delete: { Objects } }));
  assert.deepEqual(
    Deleted?.map(({ Key }) => Key),
    ['deleted'],
  );
  assert.deepEqual(Errors?.map(({ Code }) => Code).sort(), ['NotImplemented', 'PreconditionFailed']);
  await s3.send(new HeadObjectCommand({ Bucket, Key: 'kept' }));
});

test('a copy has content, type and metadata, or new metadata', async () => {
  await s3.send(
    new PutObjectCommand({ Bucket, Key: 'x/from', Body: 'copied', ContentType: 'a/b', Metadata: { m: '1' } }),
  );
  const copy = await s3.send(new CopyObjectCommand({ Bucket, Key: 'x/to', CopySource: 'photos/x/from' }));
  assert.equal(copy.CopyObjectResult?.ETag, md5('copied'));
  const got = await s3.send(new GetObjectCommand({ Bucket, Key: 'x/to' }));
  assert.deepEqual(
    [await got.Body!.transformToString(), got.ContentType, got.Metadata],
    ['copied', 'a/b', { m: '1' }],
  );
  const itself = { Bucket, Key: 'x/to', CopySource: 'photos/x/to' };
  await assert.rejects(s3.send(new CopyObjectCommand(itself)), { name: 'InvalidRequest' });
  await s3.send(new CopyObjectCommand({ ...itself, MetadataDirective: 'REPLACE', Metadata: { m: '2' } }));
  assert.deepEqual((await s3.send(new HeadObjectCommand({ Bucket, Key: 'x/to' }))).Metadata, { m: '2' });
});

test('a directory of a deleted key goes with its last object, and one that was made stays', async () => {
  const mine = 'directories';
  await s3.send(new CreateBucketCommand({ Bucket: mine }));
  const list = async (): Promise<string[]> =>
    ((await s3.send(new ListObjectsV2Command({ Bucket: mine }))).Contents ?? []).map(({ Key }) => Key ?? '');
  await s3.send(new PutObjectCommand({ Bucket: mine, Key: 'made/', Body: '' }));
  await fixture.http.ask('/v1/mkdir/directories/through-http', { method: 'POST' });
  for (const Key of ['implied/deep/x', 'made/x', 'through-http/x']) {
    await s3.send(new PutObjectCommand({ Bucket: mine, Key, Body: '' }));
  }
  assert.deepEqual(await list(), ['implied/deep/x', 'made/', 'made/x', 'through-http/x']);
  await assert.rejects(s3.send(new DeleteBucketCommand({ Bucket: mine })), { name: 'BucketNotEmpty' });
  const Objects = (await list()).filter((Key) => Key !== 'made/').map((Key) => ({ Key }));
  const deleted = await s3.send(new DeleteObjectsCommand({ Bucket: mine, Delete: { Objects } }));
  assert.equal(deleted.Deleted?.length, 3);
  assert.deepEqual(await list(), ['made/', 'through-http/']);
  for (const Key of await list()) await s3.send(new DeleteObjectCommand({ Bucket: mine, Key }));
  await s3.send(new DeleteBucketCommand({ Bucket: mine }));
  const { Buckets } = await s3.send(new ListBucketsCommand());
  assert.deepEqual(
    Buckets?.map(({ Name }) => Name),
    [Bucket],
  );
});

test('a key and a directory cannot share a name', async () => {
  const put = (Key: string): Promise<unknown> => s3.send(new PutObjectCommand({ Bucket, Key, Body: 'x' }));
  await put('one/two');
  await assert.rejects(put('one'), { name: 'ExistingObjectIsDirectory' });
  await assert.rejects(put('one/two/three'), { name: 'ObjectParentIsFile' });
  await assert.rejects(s3.send(new GetObjectCommand({ Bucket, Key: 'one' })), { name: 'NoSuchKey' });
  await assert.rejects(s3.send(new GetObjectCommand({ Bucket, Key: 'one/two/three' })), {
    name: 'NoSuchKey',
  });
});

test('uploads and deletions in one directory do not disturb each other', async () => {
  const one = async (i: number): Promise<void> => {
    const Key = `busy/deep/${i}`;
    for (let round = 0; round < 5; round++) {
      await s3.send(new PutObjectCommand({ Bucket, Key, Body: Key }));
      await s3.send(new DeleteObjectCommand({ Bucket, Key }));
    }
  };
  await Promise.all([one(1), one(2), one(3)]);
  const { Contents } = await s3.send(new ListObjectsV2Command({ Bucket, Prefix: 'busy' }));
  assert.equal(Contents, undefined);
});
