import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuotaKind } from '../../../../src/gen/ringfs/v1/usage.ts';
import { MountScene, type SceneMount } from '../../../support/meta/mount-scene.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';

const Bucket = 'bucket';

/** S3 over real metadata servers, whose virtual time moves while a request is under way. */
async function withBucket(
  test: (s3: ReturnType<S3Fixture['client']>, mount: SceneMount) => Promise<void>,
  lenient = false,
): Promise<void> {
  const scene = new MountScene();
  const { timers } = scene.cluster;
  const mount = await timers.resolve(scene.mount('gateway', { worksAhead: false }));
  const fixture = await S3Fixture.start({ lenient });
  fixture.http.gateway.serve({ meta: mount.meta, files: mount.vfs });
  const s3 = fixture.client();
  const ended = new AbortController();
  const running = s3
    .createBucket({ Bucket })
    .then(() => test(s3, mount))
    .finally(() => ended.abort());
  const tick = async (): Promise<void> => {
    while (!ended.signal.aborted) {
      await Promise.all([timers.resolve(timers.sleep(5)), new Promise((resolve) => setImmediate(resolve))]);
    }
  };
  await Promise.all([running, tick()]).finally(() => fixture.close());
}

async function limit({ meta, files }: SceneMount, path: string, value: number): Promise<void> {
  const target = { kind: QuotaKind.DIRECTORY, id: (await files.stat(path)).ino };
  await meta.quotas.change({ target, bytes: { value }, force: false });
}

describe('a quota under S3', () => {
  it('outlasts the last object of its prefix, which is not listed', () =>
    withBucket(async (s3, mount) => {
      for (const Key of ['a/b/x', 'kept/x', 'plain/x']) await s3.putObject({ Bucket, Key, Body: 'x' });
      await limit(mount, '/bucket/a/b', 100);
      await mount.meta.snapshots.changeRetention({ path: '/bucket/kept', keepSeconds: 600, force: true });
      for (const Key of ['a/b/x', 'a/b/', 'kept/x', 'plain/x']) await s3.deleteObject({ Bucket, Key });
      await assert.rejects(s3.putObject({ Bucket, Key: 'a/b/big', Body: 'x'.repeat(101) }), {
        name: 'QuotaExceeded',
      });
      assert.equal((await mount.files.stat('/bucket/kept')).type, 'directory');
      await assert.rejects(mount.files.stat('/bucket/plain'), { code: 'ENOENT' });
      assert.equal((await s3.listObjectsV2({ Bucket })).KeyCount, 0);
      await s3.deleteBucket({ Bucket });
    }));

  it('limits only the finished object on a lenient gateway', () =>
    withBucket(async (s3, mount) => {
      await limit(mount, '/bucket', 100);
      const { Key, UploadId } = await s3.createMultipartUpload({ Bucket, Key: 'big' });
      const { ETag } = await s3.uploadPart({ Bucket, Key, UploadId, PartNumber: 1, Body: 'x'.repeat(600) });
      const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
      await assert.rejects(s3.completeMultipartUpload({ Bucket, Key, UploadId, MultipartUpload }), {
        name: 'QuotaExceeded',
      });
    }, true));

  it('limits the parts of all unfinished uploads together', () =>
    withBucket(async (s3, mount) => {
      await limit(mount, '/bucket', 1_000);
      const begin = async (Key: string) => ({
        Bucket,
        Key,
        UploadId: (await s3.createMultipartUpload({ Bucket, Key })).UploadId,
      });
      const part = { PartNumber: 1, Body: 'x'.repeat(600) };
      const [first, second] = [await begin('first'), await begin('second')];
      await s3.uploadPart({ ...first, ...part });
      await assert.rejects(s3.uploadPart({ ...second, ...part }), { name: 'QuotaExceeded' });
      // Neither a repeated part, nor the finished object, nor its replacement needs the room twice.
      const { ETag } = await s3.uploadPart({ ...first, ...part });
      await s3.completeMultipartUpload({ ...first, MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } });
      const again = await begin('first');
      await s3.uploadPart({ ...again, ...part });
      await Promise.allSettled(
        [2, 3, 4].map((PartNumber) => s3.uploadPart({ ...again, PartNumber, Body: 'x'.repeat(300) })),
      );
      assert.ok((await s3.listParts(again)).Parts!.length <= 2);
    }));
});
