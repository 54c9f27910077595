import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  ListPartsCommand,
  PutObjectCommand,
  type S3Client,
  UploadPartCommand,
  UploadPartCopyCommand,
} from '@aws-sdk/client-s3';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { removeAbandoned } from '../../../../src/protocols/s3/objects/uploads.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';
import { bytes, ROOT } from '../../../support/mount/vfs-fixture.ts';

const Bucket = 'films';
const MIB = 2 ** 20;
let fixture: S3Fixture;
let s3: S3Client;

before(async () => {
  fixture = await S3Fixture.start();
  s3 = fixture.client();
  await s3.send(new CreateBucketCommand({ Bucket }));
});
after(() => fixture.close());

const begin = async (
  Key: string,
  more: object = {},
): Promise<{ Bucket: string; Key: string; UploadId: string }> => {
  const { UploadId = '' } = await s3.send(new CreateMultipartUploadCommand({ Bucket, Key, ...more }));
  return { Bucket, Key, UploadId };
};

test('an object consists of its parts, in the order of their numbers', async () => {
  const upload = await begin('a/film', { Metadata: { title: 'x' }, ContentType: 'video/x' });
  const bodies = [randomBytes(5 * MIB + 3), randomBytes(5 * MIB), randomBytes(7)];
  const Parts: { PartNumber: number; ETag: string | undefined }[] = [];
  for (const i of [2, 0, 1]) {
    const part = { ...upload, PartNumber: i + 1, Body: bodies[i]! };
    Parts[i] = { PartNumber: i + 1, ETag: (await s3.send(new UploadPartCommand(part))).ETag };
  }
  assert.equal((await s3.send(new ListObjectsV2Command({ Bucket }))).KeyCount, 0);
  assert.equal((await s3.send(new ListPartsCommand(upload))).Parts?.length, 3);
  assert.equal((await s3.send(new ListMultipartUploadsCommand({ Bucket }))).Uploads?.[0]?.Key, 'a/film');
  const complete = new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } });
  const md5 = (data: Uint8Array): Buffer => createHash('md5').update(data).digest();
  const etag = `"${md5(Buffer.concat(bodies.map(md5))).toString('hex')}-3"`;
  assert.equal((await s3.send(complete)).ETag, etag);
  const got = await s3.send(new GetObjectCommand({ Bucket, Key: 'a/film' }));
  assert.ok(Buffer.concat(bodies).equals(await got.Body!.transformToByteArray()));
  assert.deepEqual([got.ETag, got.Metadata, got.ContentType], [etag, { title: 'x' }, 'video/x']);
  // The answer may have been lost, so the client asks again.
  assert.equal((await s3.send(complete)).ETag, etag);
  assert.equal((await s3.send(new ListMultipartUploadsCommand({ Bucket }))).Uploads, undefined);
});

test('wrong parts are refused, and the upload can still be completed', async () => {
  const upload = await begin('strict');
  const put = async (
    PartNumber: number,
    Body: string,
  ): Promise<{ PartNumber: number; ETag: string | undefined }> => ({
    PartNumber,
    ETag: (await s3.send(new UploadPartCommand({ ...upload, PartNumber, Body }))).ETag,
  });
  const [one, two] = [await put(1, 'short'), await put(2, 'end')];
  const complete = (Parts: object[]): Promise<unknown> =>
    s3.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
  await assert.rejects(complete([one, two]), { name: 'EntityTooSmall' });
  await assert.rejects(complete([two, one]), { name: 'InvalidPartOrder' });
  await assert.rejects(complete([{ ...one, ETag: two.ETag }]), { name: 'InvalidPart' });
  await assert.rejects(complete([{ ...one, PartNumber: 3 }]), { name: 'InvalidPart' });
  await complete([two]);
  const got = await s3.send(new GetObjectCommand({ Bucket, Key: 'strict' }));
  assert.equal(await got.Body!.transformToString(), 'end');
});

test('a part can be a range of another object', async () => {
  await s3.send(new PutObjectCommand({ Bucket, Key: 'source', Body: '0123456789' }));
  const upload = await begin('ranged');
  const copy = { ...upload, PartNumber: 1, CopySource: `${Bucket}/source` };
  await assert.rejects(s3.send(new UploadPartCopyCommand({ ...copy, CopySourceRange: 'bytes=5-10' })), {
    name: 'InvalidRange',
  });
  const { CopyPartResult } = await s3.send(
    new UploadPartCopyCommand({ ...copy, CopySourceRange: 'bytes=2-5' }),
  );
  const Parts = [{ PartNumber: 1, ETag: CopyPartResult?.ETag }];
  await s3.send(new CompleteMultipartUploadCommand({ ...upload, MultipartUpload: { Parts } }));
  const got = await s3.send(new GetObjectCommand({ Bucket, Key: 'ranged' }));
  assert.equal(await got.Body!.transformToString(), '2345');
});

test('an aborted upload is gone, and belongs only to its key', async () => {
  const upload = await begin('given-up');
  const part = { PartNumber: 1, Body: 'x' };
  await assert.rejects(s3.send(new UploadPartCommand({ ...upload, ...part, Key: 'other' })), {
    name: 'NoSuchUpload',
  });
  await s3.send(new UploadPartCommand({ ...upload, ...part }));
  await s3.send(new AbortMultipartUploadCommand(upload));
  await assert.rejects(s3.send(new UploadPartCommand({ ...upload, ...part })), { name: 'NoSuchUpload' });
  await assert.rejects(s3.send(new HeadObjectCommand({ Bucket, Key: 'given-up' })), { name: 'NotFound' });
});

test('an upload without a new part for a week is removed', async () => {
  const [old, recent] = [await begin('old'), await begin('recent')];
  const { meta, vfs } = fixture.http.other;
  const uploads = await meta.lookup(ROOT_INO, bytes('.s3-uploads'));
  const upload = await meta.lookup(uploads!.ino as Ino, bytes(old.UploadId));
  const mtime = { sec: meta.now().sec - 8 * 24 * 3600, nsec: 0 };
  await vfs.setattr(ROOT, upload!.ino as Ino, { mtime });
  const own = await vfs.mkdir(ROOT, uploads!.ino as Ino, bytes('of a user'), 0o755);
  await vfs.setattr(ROOT, own.ino as Ino, { mtime });
  const { caller, tree } = fixture.http.gateway.context;
  assert.equal(await removeAbandoned({ caller }, tree, '/'), 1);
  const { Uploads } = await s3.send(new ListMultipartUploadsCommand({ Bucket }));
  assert.deepEqual(
    Uploads?.map(({ UploadId }) => UploadId),
    [recent.UploadId],
  );
});
