import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { S3 } from '@aws-sdk/client-s3';
import fc from 'fast-check';
import { FsError } from '../../../src/base/errno.ts';
import { makeTargetDirectory } from '../../../src/cli/commands/files/cluster-files.ts';
import { Files } from '../../../src/client/files/files.ts';
import { ACL_TAG, ACL_UNDEFINED_ID, formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import { S3Fixture } from '../../support/mount/s3-fixture.ts';
import { bytes, text } from '../../support/mount/vfs-fixture.ts';

const ACCESS = 'system.posix_acl_access';
const Bucket = 'docs';

/** The owner and one more user may write. The group may do nothing, although the mask allows it. */
const sharedWith = (uid: number): Uint8Array =>
  formatAcl([
    { tag: ACL_TAG.USER_OBJ, perm: 6, id: ACL_UNDEFINED_ID },
    { tag: ACL_TAG.USER, perm: 6, id: uid },
    { tag: ACL_TAG.GROUP_OBJ, perm: 0, id: ACL_UNDEFINED_ID },
    { tag: ACL_TAG.MASK, perm: 6, id: ACL_UNDEFINED_ID },
    { tag: ACL_TAG.OTHER, perm: 0, id: ACL_UNDEFINED_ID },
  ]);

let fixture: S3Fixture;
let s3: S3;
let files: Files;

before(async () => {
  fixture = await S3Fixture.start();
  s3 = fixture.client();
  await s3.createBucket({ Bucket });
  const { meta, vfs } = fixture.http.other;
  files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
  await files.write('/docs/source', 'new');
});
after(() => fixture.close());

/** Owner, group, mode, and the attributes apart from those of S3. */
async function traits(path: string): Promise<string[]> {
  const { uid, gid, mode } = await files.stat(path);
  const names = (await files.xattrs.list(path)).filter((name) => !/^user\.(s3\.|mime_type)/.test(name));
  const value = async (name: string): Promise<string> => `${name}=${await files.xattrs.get(path, name)}`;
  return [`${uid}:${gid} ${mode.toString(8)}`, ...(await Promise.all(names.sort().map(value)))];
}

async function shared(path: string): Promise<void> {
  await files.write(path, 'old', { attributes: { uid: 7, gid: 8, mode: 0o600 } });
  await files.xattrs.set(path, ACCESS, sharedWith(9));
}

async function copyInParts(source: string, Key: string): Promise<void> {
  const upload = { Bucket, Key, UploadId: (await s3.createMultipartUpload({ Bucket, Key })).UploadId };
  const part = await s3.uploadPartCopy({ ...upload, PartNumber: 1, CopySource: `docs/${source}` });
  const Parts = [{ PartNumber: 1, ETag: part.CopyPartResult?.ETag }];
  await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
}

const COPIES: Readonly<Record<string, (source: string, key: string) => Promise<unknown>>> = {
  'the library': (source, key) => files.copy(`/docs/${source}`, `/docs/${key}`),
  WebDAV: (source, key) =>
    fixture.http.ask(`/dav/docs/${source}`, { method: 'COPY', headers: { destination: `/dav/docs/${key}` } }),
  S3: (source, Key) => s3.copyObject({ Bucket, Key, CopySource: `docs/${source}` }),
  'S3 in parts': copyInParts,
};

const SAVES: Readonly<Record<string, (key: string) => Promise<unknown>>> = {
  'a write of the library': (key) => files.write(`/docs/${key}`, 'new'),
  'a PUT over HTTP': (key) => fixture.http.put(`docs/${key}`, 'new'),
  'a PUT over WebDAV': (key) => fixture.http.ask(`/dav/docs/${key}`, { method: 'PUT', body: 'new' }),
  'a PUT over S3': (Key) => s3.putObject({ Bucket, Key, Body: 'new' }),
  ...Object.fromEntries(
    Object.entries(COPIES).map(([way, copy]) => [`a copy of ${way}`, (key: string) => copy('source', key)]),
  ),
};

describe('new content', () => {
  let directories = 0;
  const id = fc.integer({ min: 0, max: 3 });
  const cases = fc.record({
    owner: fc.record({ uid: id, gid: id, mode: fc.integer({ min: 0, max: 0o777 }) }),
    listed: fc.option(id),
    xattrs: fc.subarray(['user.comment', 'trusted.label', 'security.NTACL']),
    setgid: fc.option(id),
    listedByDefault: fc.option(id),
  });
  for (const [way, save] of Object.entries(SAVES)) {
    it(`changes no right of a file: ${way}`, () =>
      fc.assert(
        fc.asyncProperty(cases, async ({ owner, listed, xattrs, setgid, listedByDefault }) => {
          const key = `d${directories++}/file`;
          const [directory, path] = [`/docs/${key.split('/')[0]}`, `/docs/${key}`];
          await files.write(path, 'old', { attributes: owner, parents: true });
          if (listed !== null) await files.xattrs.set(path, ACCESS, sharedWith(listed));
          for (const name of xattrs) await files.xattrs.set(path, name, name);
          if (setgid !== null) await files.setAttributes(directory, { gid: setgid, mode: 0o2775 });
          if (listedByDefault !== null) {
            await files.xattrs.set(directory, 'system.posix_acl_default', sharedWith(listedByDefault));
          }
          const old = await traits(path);
          await save(key);
          assert.deepEqual([await files.readText(path), await traits(path)], ['new', old]);
        }),
        { seed: 1, numRuns: 20 },
      ));
  }

  /** Writes `/docs/busy`, while `meanwhile` changes the old file. */
  async function replaced(meanwhile: () => Promise<unknown>, mode?: number): Promise<void> {
    await shared('/docs/busy');
    await files.xattrs.set('/docs/busy', 'user.comment', 'old');
    await files.write('/docs/busy', 'new', {
      prepare: async (file) => {
        if (mode !== undefined) await file.setAttributes({ mode });
        await meanwhile();
      },
    });
  }

  it('gets the rights that the file has at the end of the upload', async () => {
    await replaced(async () => {
      for (const name of [ACCESS, 'user.comment']) await files.xattrs.remove('/docs/busy', name);
      await files.setAttributes('/docs/busy', { uid: 5, mode: 0o400 });
    });
    assert.deepEqual(await traits('/docs/busy'), ['5:8 400']);
  });

  it('keeps the mode that its writer has set', async () => {
    await replaced(() => files.setAttributes('/docs/busy', { uid: 5, mode: 0o666 }), 0o600);
    assert.equal((await traits('/docs/busy'))[0], '5:8 600');
  });

  it('gets a chmod in the moment before its commit', async (t) => {
    await files.write('/docs/late', 'old');
    const { vfs } = fixture.http.other;
    const linkOver = vfs.linkOver.bind(vfs);
    t.mock.method(vfs, 'linkOver').mock.mockImplementationOnce(async (...args) => {
      await files.setAttributes('/docs/late', { mode: 0o600 });
      return await linkOver(...args);
    });
    await files.write('/docs/late', 'new');
    assert.deepEqual(await traits('/docs/late'), ['0:0 600']);
  });

  it('loses the privileges and the description of the old content', async () => {
    await s3.putObject({ Bucket, Key: 'program', Body: 'old', ContentType: 'a/b', Metadata: { a: 'b' } });
    await files.setAttributes('/docs/program', { mode: 0o6755 });
    await files.xattrs.set('/docs/program', 'security.capability', 'all');
    await files.write('/docs/program', 'new');
    assert.deepEqual(
      [await traits('/docs/program'), await files.xattrs.list('/docs/program')],
      [['0:0 755'], []],
    );
  });

  it('opens a file to no other group, if a squashed key cannot keep its group', async (t) => {
    const { meta, vfs } = fixture.http.cluster.mount({ owner: { uid: 3, gid: 3 } });
    const setattr = vfs.setattr.bind(vfs);
    t.mock.method(vfs, 'setattr', (...args: Parameters<typeof setattr>) =>
      (args[2].uid ?? 3) === 3 && (args[2].gid ?? 3) === 3
        ? setattr(...args)
        : Promise.reject(new FsError('EPERM')),
    );
    const squashed = new Files({ meta, files: vfs }, { uid: 3, gid: 3 });
    await shared('/docs/listed');
    await files.write('/docs/plain', 'old', { attributes: { uid: 7, gid: 8, mode: 0o664 } });
    await files.write('/docs/ours', 'old', { attributes: { uid: 7, gid: 3, mode: 0o660 } });
    const found: string[] = [];
    for (const name of ['listed', 'plain', 'ours']) {
      await squashed.write(`/docs/${name}`, 'new');
      found.push(...(await traits(`/docs/${name}`)));
    }
    assert.deepEqual(found, ['3:3 600', '3:3 644', '3:3 660']);
  });
});

describe('a copy', () => {
  for (const [at, [way, copy]] of Object.entries(COPIES).entries()) {
    it(`of ${way} is no more open than its source`, async () => {
      await shared('/docs/shared');
      await files.write('/docs/private', 'old', { mode: 0o600 });
      const modes: number[] = [];
      for (const source of ['shared', 'private', 'source']) {
        await copy(source, `${source}-${at}`);
        modes.push((await files.stat(`/docs/${source}-${at}`)).mode);
      }
      assert.deepEqual(modes, [0o600, 0o600, 0o644]);
    });
  }

  it('that preserves the mode has the access list too', async () => {
    await shared('/docs/shared');
    await files.copy('/docs/shared', '/docs/preserved', { preserve: true });
    assert.equal((await files.stat('/docs/preserved')).mode, 0o660);
    assert.equal(text((await files.xattrs.get('/docs/preserved', ACCESS))!), text(sharedWith(9)));
  });

  it('of a directory is no more open than its source before it is complete', async () => {
    await files.mkdir('/existing');
    await files.setAttributes('/existing', { mode: 0o2775 });
    for (const root of ['/existing', '/fresh']) {
      await makeTargetDirectory(files, root, { path: bytes(''), mode: 0o750 });
    }
    assert.deepEqual(
      [(await files.stat('/existing')).mode, (await files.stat('/fresh')).mode],
      [0o2750, 0o700],
    );
  });
});
