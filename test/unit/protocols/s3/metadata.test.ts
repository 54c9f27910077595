import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, before, test } from 'node:test';
import type { S3, Tag } from '@aws-sdk/client-s3';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { S3_COMPUTED_MD5_BYTES_MAX } from '../../../../src/protocols/s3/limits.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';
import { bytes, ROOT } from '../../../support/mount/vfs-fixture.ts';

const Bucket = 'described';
let fixture: S3Fixture;
let s3: S3;
let bucket: Ino;

before(async () => {
  fixture = await S3Fixture.start();
  s3 = fixture.client();
  await s3.createBucket({ Bucket });
  bucket = (await fixture.http.other.meta.lookup(ROOT_INO, bytes(Bucket)))!.ino as Ino;
});
after(() => fixture.close());

const inoOf = async (key: string): Promise<Ino> =>
  (await fixture.http.other.meta.lookup(bucket, bytes(key)))!.ino as Ino;
const md5 = (text: string, as: 'hex' | 'base64'): string => createHash('md5').update(text).digest(as);
const metadataOf = async (Key: string) => (await s3.headObject({ Bucket, Key })).Metadata;
const tagsOf = async (Key: string) => (await s3.getObjectTagging({ Bucket, Key })).TagSet;

/** Overwrites the start of a file through a mount, at the time 2000.5. */
async function edit(key: string, text: string): Promise<void> {
  const { vfs } = fixture.http.other;
  const ino = await inoOf(key);
  const { handle } = await vfs.open(ROOT, ino, O_RDWR);
  await vfs.write(ROOT, ino, handle, 0, bytes(text));
  await vfs.flush(ROOT, ino, handle);
  await vfs.release(ino, handle);
  await vfs.setattr(ROOT, ino, { mtime: { sec: 2000, nsec: 500_000_000 } });
}

test('metadata that describes the content follows a change through a mount, also in a copy', async () => {
  const Metadata = {
    color: 'red',
    mtime: '1000.25',
    md5chksum: md5('old', 'base64'),
    's3cmd-attrs': `md5:${md5('old', 'hex')}/mode:33152/mtime:1000`,
    sha256: 'abc',
    src_last_modified_millis: '1000250',
  };
  await s3.putObject({ Bucket, Key: 'backup', Body: 'old', Metadata });
  assert.deepEqual(await metadataOf('backup'), Metadata);
  for (const text of ['new', 'NEW']) {
    await edit('backup', text);
    assert.deepEqual(await metadataOf('backup'), {
      color: 'red',
      mtime: '2000.500000000',
      md5chksum: md5(text, 'base64'),
      's3cmd-attrs': `mode:33152/md5:${md5(text, 'hex')}/mtime:2000`,
    });
  }
  await s3.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/backup` });
  assert.equal((await metadataOf('copy'))?.['md5chksum'], md5('NEW', 'base64'));
});

test('metadata that a client has added to the file of a mount ages too', async () => {
  await fixture.http.otherWrites('touched', 'old', bucket);
  const itself = { Bucket, Key: 'touched', CopySource: `${Bucket}/touched` };
  await s3.copyObject({
    ...itself,
    MetadataDirective: 'REPLACE',
    Metadata: { mtime: '1000', mode: '33188' },
  });
  assert.equal((await metadataOf('touched'))?.['mtime'], '1000');
  await edit('touched', 'new');
  assert.deepEqual(await metadataOf('touched'), { mtime: '2000.500000000', mode: '33188' });
});

test('s3cmd is told that a changed file differs, even if it is too large to be read', async () => {
  await s3.putObject({ Bucket, Key: 'large', Body: 'old', Metadata: { 's3cmd-attrs': 'md5:00' } });
  await fixture.http.other.vfs.setattr(ROOT, await inoOf('large'), { size: S3_COMPUTED_MD5_BYTES_MAX + 1 });
  assert.match((await metadataOf('large'))?.['s3cmd-attrs'] ?? '', /^md5:unknown[\d.]+\/mtime:\d+$/);
});

test('s3cmd, which sends no User-Agent, gets the MD5 of each file that a mount has written', async () => {
  const s3cmd = fixture.client();
  s3cmd.middlewareStack.remove('getUserAgentMiddleware');
  await fixture.http.otherWrites('of-a-mount', 'old', bucket);
  await s3.putObject({ Bucket, Key: 'of-an-sdk', Body: 'old' });
  for (const Key of ['of-a-mount', 'of-an-sdk']) {
    for (const text of ['new', 'NEW']) {
      await edit(Key, text);
      const { Metadata } = await s3cmd.headObject({ Bucket, Key });
      assert.deepEqual(Metadata, { 's3cmd-attrs': `md5:${md5(text, 'hex')}` });
    }
    assert.deepEqual(await metadataOf(Key), {});
  }
});

test('the ETag of one file does not hold for another file that got its attributes', async () => {
  const { meta, vfs } = fixture.http.other;
  const { ETag } = await s3.putObject({ Bucket, Key: 'original', Body: 'old' });
  const name = bytes('user.s3.content');
  const record = JSON.parse(Buffer.from(await meta.getxattr(await inoOf('original'), name)).toString());
  const ino = await fixture.http.otherWrites('saved', 'new', bucket);
  const version = (await meta.getattr(ino)).dataVersion;
  await vfs.setxattr(ROOT, ino, name, bytes(JSON.stringify({ ...record, version })), { flags: 0 });
  assert.notEqual((await s3.headObject({ Bucket, Key: 'saved' })).ETag, ETag);
});

test('an object of an earlier release keeps its ETag, and is one part', async () => {
  const { meta, vfs } = fixture.http.other;
  const ino = await fixture.http.otherWrites('earlier', 'content', bucket);
  const etag = `${md5('parts', 'hex')}-2`;
  const record = { etag, upload: 'a'.repeat(32), version: (await meta.getattr(ino)).dataVersion };
  await vfs.setxattr(ROOT, ino, bytes('user.s3.content'), bytes(JSON.stringify(record)), { flags: 0 });
  const got = await s3.getObject({ Bucket, Key: 'earlier', PartNumber: 1 });
  assert.deepEqual([got.ETag, await got.Body!.transformToString()], [`"${etag}"`, 'content']);
});

test('a file with a time that XML cannot express does not spoil the listing', async () => {
  const ino = await fixture.http.otherWrites('future', 'x', bucket);
  await fixture.http.other.vfs.setattr(ROOT, ino, { mtime: { sec: 2 ** 45, nsec: 0 } });
  const { Contents } = await s3.listObjectsV2({ Bucket, Prefix: 'future' });
  assert.equal(Contents?.[0]?.LastModified?.getUTCFullYear(), 9999);
});

test('tags come with an upload or a copy, and change without the object', async () => {
  const object = { Bucket, Key: 'tagged' };
  const { ETag } = await s3.putObject({ ...object, Body: 'x', Tagging: 'b=1%202&a' });
  const first = [
    { Key: 'a', Value: '' },
    { Key: 'b', Value: '1 2' },
  ];
  assert.deepEqual(await tagsOf('tagged'), first);
  const copy = { Bucket, Key: 'copy', CopySource: `${Bucket}/tagged`, Tagging: 'c=3' };
  await s3.copyObject({ ...copy, MetadataDirective: 'REPLACE' });
  assert.deepEqual(await tagsOf('copy'), first);
  await s3.copyObject({ ...copy, TaggingDirective: 'REPLACE' });
  assert.deepEqual(await tagsOf('copy'), [{ Key: 'c', Value: '3' }]);
  const put = (TagSet: Tag[]) => s3.putObjectTagging({ ...object, Tagging: { TagSet } });
  const odd = [{ Key: '?a=&+%41', Value: ' ü<\n😀 ' }];
  await put(odd);
  const many = Array.from({ length: 11 }, (_, i) => ({ Key: `${i}`, Value: '' }));
  for (const wrong of [
    many,
    [...odd, ...odd],
    [{ Key: '', Value: '' }],
    [{ Key: 'a', Value: 'x'.repeat(257) }],
  ]) {
    await assert.rejects(put(wrong), { name: 'InvalidTag' });
  }
  assert.deepEqual(await tagsOf('tagged'), odd);
  const head = await s3.headObject(object);
  assert.deepEqual([head.ETag, head.TagCount], [ETag, 1]);
  const reader = fixture.client('reader');
  await assert.rejects(reader.deleteObjectTagging(object), { name: 'AccessDenied' });
  await put([]);
  assert.deepEqual(await tagsOf('tagged'), []);
  await assert.rejects(tagsOf('absent'), { name: 'NoSuchKey' });
});

test('a bucket can have the largest set of tags', async () => {
  await assert.rejects(s3.getBucketTagging({ Bucket }), { name: 'NoSuchTagSet' });
  const TagSet = Array.from({ length: 50 }, (_, i) => ({
    Key: `${i + 10}`.padEnd(128, '€'),
    Value: '€'.repeat(256),
  }));
  await s3.putBucketTagging({ Bucket, Tagging: { TagSet } });
  assert.deepEqual((await s3.getBucketTagging({ Bucket })).TagSet, TagSet);
  await s3.deleteBucketTagging({ Bucket });
  await assert.rejects(s3.getBucketTagging({ Bucket }), { name: 'NoSuchTagSet' });
});
