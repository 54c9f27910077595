import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import type { ChecksumAlgorithm, CompletedPart, ListMultipartUploadsOutput, S3 } from '@aws-sdk/client-s3';
import fc from 'fast-check';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { XATTR_VALUE_BYTES_MAX } from '../../../../src/base/limits.ts';
import { combineCrcs } from '../../../../src/protocols/s3/objects/combine-crcs.ts';
import { layoutXattrs, readParts } from '../../../../src/protocols/s3/objects/part-layout.ts';
import { writeXattrs } from '../../../../src/protocols/s3/objects/text-xattrs.ts';
import { type Algorithm, base64Digest, newChecksum } from '../../../../src/protocols/s3/request/checksums.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';
import { bytes } from '../../../support/mount/vfs-fixture.ts';

const Bucket = 'parts';
const BODIES = [randomBytes(5 * 2 ** 20 + 1), randomBytes(9)];
let fixture: S3Fixture;
let s3: S3;

before(async () => {
  fixture = await S3Fixture.start();
  s3 = fixture.client();
  await s3.createBucket({ Bucket });
});
after(() => fixture.close());

function sum(algorithm: Algorithm, ...parts: readonly Uint8Array[]): Promise<string> {
  const checksum = newChecksum(algorithm);
  for (const part of parts) checksum.update(part);
  return base64Digest(checksum);
}

interface Begun {
  readonly Bucket: string;
  readonly Key: string;
  readonly UploadId: string | undefined;
  readonly MultipartUpload: { readonly Parts: CompletedPart[] };
}

/** The SDK sends a CRC32 with each part, whatever the upload has asked for. */
async function uploaded(Key: string, more: object, bodies = BODIES): Promise<Begun> {
  const { UploadId } = await s3.createMultipartUpload({ Bucket, Key, ...more });
  const Parts: CompletedPart[] = [];
  for (const [i, Body] of bodies.entries()) {
    const PartNumber = 2 * i + 1;
    const { $metadata: _, ...part } = await s3.uploadPart({ Bucket, Key, UploadId, PartNumber, Body });
    Parts.push({ ...part, PartNumber });
  }
  return { Bucket, Key, UploadId, MultipartUpload: { Parts } };
}

test('the CRC of parts in a row follows from their CRCs and sizes', async () => {
  const crcs = fc.constantFrom<Algorithm>('crc32', 'crc32c', 'crc64nvme');
  await fc.assert(
    fc.asyncProperty(crcs, fc.array(fc.uint8Array({ maxLength: 3000, size: 'max' })), async (crc, parts) => {
      const known = parts.map(async (part) => ({ size: part.length, checksum: await sum(crc, part) }));
      assert.equal(combineCrcs(crc, await Promise.all(known)), await sum(crc, ...parts));
    }),
    { numRuns: 40 },
  );
});

test('each algorithm refuses a wrong checksum, and keeps a right one', async () => {
  const Body = Buffer.from('content');
  const all = [
    'crc32',
    'crc32c',
    'crc64nvme',
    'md5',
    'sha1',
    'sha256',
    'sha512',
    'xxhash64',
    'xxhash3',
    'xxhash128',
  ];
  for (const algorithm of all as Algorithm[]) {
    const field = `Checksum${algorithm.toUpperCase()}` as 'ChecksumCRC32';
    const object = { Bucket, Key: algorithm };
    await assert.rejects(s3.putObject({ ...object, Body, [field]: await sum(algorithm) }), {
      name: 'BadDigest',
    });
    await s3.putObject({ ...object, Body, [field]: await sum(algorithm, Body) });
    const head = await s3.headObject({ ...object, ChecksumMode: 'ENABLED' });
    assert.deepEqual([head[field], head.ChecksumType], [await sum(algorithm, Body), 'FULL_OBJECT']);
  }
});

test('a composite checksum is checked, and each part can be read with its own', async () => {
  const upload = await uploaded('composite', { ChecksumAlgorithm: 'SHA256' });
  const own = await Promise.all(BODIES.map((body) => sum('sha256', body)));
  const ChecksumSHA256 = `${await sum('sha256', ...own.map((each) => Buffer.from(each, 'base64')))}-2`;
  const [first, second] = upload.MultipartUpload.Parts as [CompletedPart, CompletedPart];
  const swapped = { Parts: [first, { ...second, ChecksumSHA256: own[0] }] };
  const complete = (more: object) => s3.completeMultipartUpload({ ...upload, ...more });
  await assert.rejects(complete({ MultipartUpload: swapped }), { name: 'InvalidPart' });
  await assert.rejects(complete({ ChecksumSHA256: `${own[0]}-2` }), { name: 'BadDigest' });
  await assert.rejects(complete({ MpuObjectSize: 9 }), { name: 'InvalidRequest' });
  // The second request is the repetition of a client that has waited too long.
  for (const done of await Promise.all([complete({ ChecksumSHA256 }), complete({ ChecksumSHA256 })])) {
    assert.deepEqual([done.ChecksumSHA256, done.ChecksumType], [ChecksumSHA256, 'COMPOSITE']);
  }
  await s3.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/composite` });
  for (const Key of ['composite', 'copy']) {
    const part = await s3.getObject({ Bucket, Key, PartNumber: 2, ChecksumMode: 'ENABLED' });
    assert.ok(BODIES[1]!.equals(await part.Body!.transformToByteArray()));
    assert.deepEqual([part.PartsCount, part.ChecksumSHA256], [2, own[1]]);
    await assert.rejects(s3.getObject({ Bucket, Key, PartNumber: 3 }), { name: 'InvalidPart' });
    const { Checksum, ObjectParts, ETag } = await s3.getObjectAttributes({
      Bucket,
      Key,
      ObjectAttributes: ['Checksum', 'ObjectParts'],
      MaxParts: 1,
    });
    assert.deepEqual([Checksum?.ChecksumSHA256, ETag], [ChecksumSHA256, undefined]);
    assert.deepEqual([ObjectParts?.TotalPartsCount, ObjectParts?.IsTruncated], [2, true]);
    assert.deepEqual(ObjectParts?.Parts, [
      { PartNumber: 1, Size: BODIES[0]!.length, ChecksumSHA256: own[0] },
    ]);
  }
});

test('a checksum of the full object is that of its bytes, also with copied parts', async () => {
  const upload = await uploaded('full', { ChecksumAlgorithm: 'CRC64NVME' }, BODIES.slice(0, 1));
  await s3.putObject({ Bucket, Key: 'digits', Body: '0123456789' });
  const copy = { ...upload, PartNumber: 2, CopySource: `${Bucket}/digits`, CopySourceRange: 'bytes=2-5' };
  upload.MultipartUpload.Parts.push({ ...(await s3.uploadPartCopy(copy)).CopyPartResult, PartNumber: 2 });
  const done = await s3.completeMultipartUpload(upload);
  const wanted = await sum('crc64nvme', BODIES[0]!, bytes('2345'));
  assert.deepEqual([done.ChecksumCRC64NVME, done.ChecksumType], [wanted, 'FULL_OBJECT']);
  const impossible = { ChecksumAlgorithm: 'SHA1' as ChecksumAlgorithm, ChecksumType: 'FULL_OBJECT' as const };
  await assert.rejects(s3.createMultipartUpload({ Bucket, Key: 'x', ...impossible }), {
    name: 'InvalidRequest',
  });
});

test('an upload that was begun without an algorithm is checked if its end names a checksum', async () => {
  const upload = await uploaded('late', {}, BODIES.slice(1));
  const complete = (ChecksumCRC32C: string) => s3.completeMultipartUpload({ ...upload, ChecksumCRC32C });
  await assert.rejects(complete('AAAAAA=='), { name: 'BadDigest' });
  assert.equal((await complete(await sum('crc32c', BODIES[1]!))).ChecksumType, 'FULL_OBJECT');
});

test('an object that was uploaded in one piece is its only part', async () => {
  for (const Body of ['', 'content']) {
    await s3.putObject({ Bucket, Key: 'single', Body: Buffer.from(Body) });
    const got = await s3.getObject({ Bucket, Key: 'single', PartNumber: 1 });
    assert.deepEqual([await got.Body!.transformToString(), got.PartsCount], [Body, undefined]);
    await assert.rejects(s3.getObject({ Bucket, Key: 'single', PartNumber: 2 }), { name: 'InvalidPart' });
  }
  assert.equal((await s3.headObject({ Bucket, Key: 'single', Range: 'bytes=1-3' })).ContentLength, 3);
  const both = s3.getObject({ Bucket, Key: 'single', PartNumber: 1, Range: 'bytes=1-3' });
  await assert.rejects(both, { name: 'InvalidRequest' });
});

test('the layout of 10,000 parts with the longest checksum is stored, and read from any part on', async () => {
  const checksum = await sum('sha512');
  const sizes = Array.from({ length: 10_000 }, (_, i) => 5 * 2 ** 30 - i);
  const xattrs = layoutXattrs(sizes.map((size) => ({ size, checksum })));
  assert.ok(Object.values(xattrs).every(({ length }) => length <= XATTR_VALUE_BYTES_MAX));
  const { tree, caller } = fixture.http.gateway.context;
  const work = { tree, ctx: { caller } };
  const ino = await fixture.http.otherWrites('layout', '', ROOT_INO);
  await writeXattrs(work, await tree.meta.getattr(ino as Ino), xattrs);
  const stored = { etag: `${'0'.repeat(32)}-10000`, checksums: { sha512: `${checksum}-10000` } };
  for (const after of [0, 499, 500, 9_998, 10_000]) {
    const found = await readParts(work, await tree.meta.getattr(ino as Ino), stored, { after, countMax: 3 });
    const wanted = sizes.slice(after, after + 3).map((size, i) => ({
      number: after + i + 1,
      start: sizes.slice(0, after + i).reduce((a, b) => a + b, 0),
      size,
      checksums: { sha512: checksum },
    }));
    assert.deepEqual(found, { total: 10_000, parts: wanted });
  }
});

test('uploads are listed in pages by key, while the listed ones are aborted', async () => {
  const mine = { Bucket: 'uploads' };
  await s3.createBucket(mine);
  for (const Key of ['c', 'a/1', 'b', 'a/2', 'b', 'b']) await s3.createMultipartUpload({ ...mine, Key });
  const seen: (string | undefined)[] = [];
  for (let markers: object | undefined = {}; markers !== undefined; ) {
    const page: ListMultipartUploadsOutput = await s3.listMultipartUploads({
      ...mine,
      ...markers,
      Delimiter: '/',
      MaxUploads: 1,
    });
    for (const { Prefix } of page.CommonPrefixes ?? []) seen.push(Prefix);
    for (const { Key, UploadId } of page.Uploads ?? []) {
      seen.push(Key);
      await s3.abortMultipartUpload({ ...mine, Key, UploadId });
    }
    const next: object = { KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker };
    markers = page.IsTruncated === true ? next : undefined;
  }
  assert.deepEqual(seen, ['a/', 'b', 'b', 'b', 'c']);
  await s3.deleteBucket(mine);
  await s3.createBucket(mine);
  assert.equal((await s3.listMultipartUploads(mine)).Uploads, undefined);
});
