import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import type { S3 } from '@aws-sdk/client-s3';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { RIGHTS_TRIES_MAX, SMALL_FILE_BYTES_MAX } from '../../../../src/client/files/limits.ts';
import type { FileChange } from '../../../../src/ports/whole-files.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';
import { bytes, ROOT } from '../../../support/mount/vfs-fixture.ts';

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

const keysOf = async (Bucket: string): Promise<unknown[]> =>
  ((await s3.listObjectsV2({ Bucket })).Contents ?? []).map(({ Key }) => Key);

async function inoOf(...names: readonly string[]): Promise<Ino> {
  let ino = ROOT_INO;
  for (const name of names) ino = (await fixture.http.other.meta.lookup(ino, bytes(name)))!.ino as Ino;
  return ino;
}

/**
 * Runs `other` before the next `times` calls of a method for which `when` holds. The inodes that it
 * has removed are reaped before the call, as they can be in a cluster.
 */
function overtake<Name extends string>(
  t: TestContext,
  target: Record<Name, (...args: never[]) => Promise<unknown>>,
  method: Name,
  other: () => Promise<unknown>,
  { times = 1, when = (_args: readonly unknown[]): boolean => true } = {},
): void {
  const original = target[method];
  let left = times;
  let running = false;
  target[method] = async (...args) => {
    if (left > 0 && !running && when(args)) {
      left--;
      running = true;
      await other();
      await fixture.http.cluster.meta.reapOrphans();
      running = false;
    }
    return await original.apply(target, args);
  };
  t.after(() => {
    target[method] = original;
    assert.ok(left < times, `${method} was not called`);
  });
}

test('a listing goes on if a directory is removed before its entries are read', async (t) => {
  const Bucket = await newBucket();
  for (const Key of ['a', 'gone/file', 'z']) await s3.putObject({ Bucket, Key, Body: 'x' });
  const gone = await inoOf(Bucket, 'gone');
  overtake(t, fixture.http.own.meta, 'readdir', () => s3.deleteObject({ Bucket, Key: 'gone/file' }), {
    when: ([ino]) => ino === gone,
  });
  assert.deepEqual(await keysOf(Bucket), ['a', 'z']);
});

/** Runs `other` after the next upload has found its key, and before its content is complete. */
function duringUpload(t: TestContext, other: () => Promise<unknown>): void {
  const { vfs } = fixture.http.own;
  // Without room for the body, it goes through `write`.
  t.mock.method(vfs.bodies, 'take', () => false);
  overtake(t, vfs, 'write', other);
}

test('an upload is stored at its key, although a mount has moved the directory meanwhile', async (t) => {
  const Bucket = await newBucket();
  await s3.putObject({ Bucket, Key: 'current/report', Body: 'old' });
  const { other } = fixture.http;
  const bucket = await inoOf(Bucket);
  duringUpload(t, () => other.vfs.rename(ROOT, bucket, bytes('current'), bucket, bytes('archive'), 0));
  await s3.putObject({ Bucket, Key: 'current/report', Body: 'new' });
  assert.equal(await fixture.http.otherReads(`${Bucket}/archive/report`), 'old');
  assert.equal(await fixture.http.otherReads(`${Bucket}/current/report`), 'new');
});

test('an upload whose bucket is deleted meanwhile gets NoSuchBucket', async (t) => {
  const Bucket = await newBucket();
  duringUpload(t, () => s3.deleteBucket({ Bucket }));
  await assert.rejects(s3.putObject({ Bucket, Key: 'late', Body: 'x' }), { name: 'NoSuchBucket' });
});

test('a small upload whose bucket is deleted before its commit gets NoSuchBucket', async (t) => {
  const Bucket = await newBucket();
  overtake(t, fixture.http.own.vfs, 'transact', () => s3.deleteBucket({ Bucket }));
  await assert.rejects(s3.putObject({ Bucket, Key: 'late', Body: 'x' }), { name: 'NoSuchBucket' });
});

test('a folder object stays if an upload below it has just made its directory', async (t) => {
  const Bucket = await newBucket();
  const folder = () => s3.putObject({ Bucket, Key: 'dir/', Body: Buffer.alloc(0) });
  overtake(t, fixture.http.own.vfs, 'transact', folder, {
    when: ([, , changes]) => (changes as FileChange[])[0]?.type === 'write',
  });
  await s3.putObject({ Bucket, Key: 'dir/file', Body: 'x' });
  assert.deepEqual(await keysOf(Bucket), ['dir/', 'dir/file']);
  await s3.deleteObject({ Bucket, Key: 'dir/file' });
  assert.deepEqual(await keysOf(Bucket), ['dir/']);
});

/** An object, and a function that replaces it by an equal one. */
async function replaceable() {
  const object = { Bucket: await newBucket(), Key: 'state' };
  const replace = () => s3.putObject({ ...object, Body: 'x', Metadata: { m: '1' }, Tagging: 'a=1' });
  return { object, replace, ETag: (await replace()).ETag };
}

test('HeadObject has the ETag of an object that is replaced meanwhile', async (t) => {
  const { object, replace, ETag } = await replaceable();
  overtake(t, fixture.http.own.meta, 'getxattr', replace);
  const head = await s3.headObject(object);
  assert.deepEqual([head.ETag, head.Metadata], [ETag, { m: '1' }]);
});

test('GetObjectAttributes has the ETag of an object that is replaced meanwhile', async (t) => {
  const { object, replace, ETag } = await replaceable();
  overtake(t, fixture.http.own.meta, 'getxattr', replace);
  assert.equal(`"${(await s3.getObjectAttributes({ ...object, ObjectAttributes: ['ETag'] })).ETag}"`, ETag);
});

test('GetObjectTagging has the tags of an object that is replaced meanwhile', async (t) => {
  const { object, replace } = await replaceable();
  overtake(t, fixture.http.own.meta, 'getxattr', replace);
  assert.deepEqual((await s3.getObjectTagging(object)).TagSet, [{ Key: 'a', Value: '1' }]);
});

test('a part is copied from a source that is replaced meanwhile', async (t) => {
  const { object } = await replaceable();
  const copy = { ...object, Key: 'copy' };
  const upload = { ...copy, UploadId: (await s3.createMultipartUpload(copy)).UploadId };
  overtake(t, fixture.http.own.vfs, 'open', () => s3.putObject({ ...object, Body: 'new and longer' }));
  const part = await s3.uploadPartCopy({ ...upload, PartNumber: 1, CopySource: `${object.Bucket}/state` });
  const Parts = [{ PartNumber: 1, ETag: part.CopyPartResult?.ETag }];
  await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
  assert.equal(await fixture.http.otherReads(`${object.Bucket}/copy`), 'new and longer');
});

test('an object that is replaced again and again is not said to be missing', async (t) => {
  const { object, replace } = await replaceable();
  overtake(t, fixture.http.own.vfs, 'open', replace, { times: 100 });
  await assert.rejects(s3.getObject(object), { name: 'SlowDown' });
});

/** An upload with one part. */
async function begun() {
  const object = { Bucket: await newBucket(), Key: 'parts' };
  const upload = { ...object, UploadId: (await s3.createMultipartUpload(object)).UploadId };
  const sendPart = () => s3.uploadPart({ ...upload, PartNumber: 1, Body: 'x' });
  const Parts = [{ PartNumber: 1, ETag: (await sendPart()).ETag }];
  const complete = () => s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
  return { upload, sendPart, complete };
}

test('an upload is completed although a late request stores one of its parts again', async (t) => {
  const { upload, sendPart, complete } = await begun();
  overtake(t, fixture.http.own.vfs, 'open', sendPart);
  await complete();
  assert.equal(await fixture.http.otherReads(`${upload.Bucket}/parts`), 'x');
});

test('an upload that is aborted while it is completed gets NoSuchUpload', async (t) => {
  const { upload, complete } = await begun();
  overtake(t, fixture.http.own.vfs, 'open', () => s3.abortMultipartUpload(upload));
  await assert.rejects(complete(), { name: 'NoSuchUpload' });
  assert.deepEqual(await keysOf(upload.Bucket), []);
});

test('a completed upload is not confirmed to a request that names other parts', async () => {
  const { upload, complete } = await begun();
  const { ETag } = await s3.uploadPart({ ...upload, PartNumber: 2, Body: 'other' });
  const first = await complete();
  for (const named of [ETag, 'odd']) {
    const other = { ...upload, MultipartUpload: { Parts: [{ PartNumber: 2, ETag: named }] } };
    await assert.rejects(s3.completeMultipartUpload(other), { name: 'NoSuchUpload' });
  }
  assert.equal((await complete()).ETag, first.ETag);
});

test('a file with hard links has the tag and the metadata of the last upload, after many races', async (t) => {
  const Bucket = await newBucket();
  await s3.putObject({ Bucket, Key: 'linked', Body: 'old' });
  const [bucket, file] = [await inoOf(Bucket), await inoOf(Bucket, 'linked')];
  await fixture.http.other.vfs.link(ROOT, file, bucket, bytes('twin'));
  const rival = () => s3.putObject({ Bucket, Key: 'linked', Body: 'rival', Metadata: { rival: 'yes' } });
  overtake(t, fixture.http.own.vfs, 'writeOver', rival, { times: RIGHTS_TRIES_MAX + 2 });
  const Body = new Uint8Array(SMALL_FILE_BYTES_MAX + 1);
  const { ETag } = await s3.putObject({ Bucket, Key: 'linked', Body, Metadata: { last: 'yes' } });
  const head = await s3.headObject({ Bucket, Key: 'twin' });
  assert.deepEqual([head.ETag, head.Metadata?.['last'], head.Metadata?.['rival']], [ETag, 'yes', undefined]);
});
