import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { posix } from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { S3 } from '@aws-sdk/client-s3';
import fc from 'fast-check';
import type { Ino } from '../../../src/base/ids.ts';
import { MIB } from '../../../src/base/limits.ts';
import { makeTargetDirectory } from '../../../src/cli/commands/files/cluster-files.ts';
import { Files, VersionMismatch } from '../../../src/client/files/files.ts';
import { SMALL_FILE_BYTES_MAX } from '../../../src/client/files/limits.ts';
import type { OpenFile } from '../../../src/client/files/open-file.ts';
import { asPerson } from '../../../src/client/files/person/as-person.ts';
import type { Tree } from '../../../src/client/files/tree.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import { chunkStart } from '../../../src/core/namespace/extents.ts';
import { COPY_CHUNKS_PER_COMMIT_MAX } from '../../../src/core/namespace/limits.ts';
import { ACL_TAG, ACL_UNDEFINED_ID, formatAcl } from '../../../src/core/namespace/posix-acl.ts';
import { S3Fixture } from '../../support/mount/s3-fixture.ts';
import { bytes, text } from '../../support/mount/vfs-fixture.ts';
import { acl } from '../../support/namespace/acls.ts';

const ACCESS = 'system.posix_acl_access';
const Bucket = 'docs';
const LARGE = 'x'.repeat(SMALL_FILE_BYTES_MAX + 1);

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

async function link(path: string, other: string): Promise<void> {
  const [file, parent] = [await files.stat(path), await files.stat(posix.dirname(other))];
  const ctx = { caller: { uid: 0, gid: 0, pid: 0 } };
  await fixture.http.other.vfs.link(ctx, file.ino as Ino, parent.ino as Ino, bytes(posix.basename(other)));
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
    isLinked: fc.boolean(),
  });
  for (const [way, save] of Object.entries(SAVES)) {
    it(`changes no right of a file: ${way}`, () =>
      fc.assert(
        fc.asyncProperty(cases, async ({ owner, listed, xattrs, setgid, listedByDefault, isLinked }) => {
          const key = `d${directories++}/file`;
          const [directory, path] = [`/docs/${key.split('/')[0]}`, `/docs/${key}`];
          await files.write(path, 'the old one', { attributes: owner, parents: true });
          if (listed !== null) await files.xattrs.set(path, ACCESS, sharedWith(listed));
          for (const name of xattrs) await files.xattrs.set(path, name, name);
          if (setgid !== null) await files.setAttributes(directory, { gid: setgid, mode: 0o2775 });
          if (listedByDefault !== null) {
            await files.xattrs.set(directory, 'system.posix_acl_default', sharedWith(listedByDefault));
          }
          const names = isLinked ? [path, `${directory}-link`] : [path];
          if (isLinked) await link(path, names[1]!);
          const old = await traits(path);
          await save(key);
          for (const name of names) {
            assert.deepEqual([await files.readText(name), await traits(name)], ['new', old]);
          }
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

  const lateWrites = [
    ['small', 'transact', 'new', {}],
    ['large', 'transact', LARGE, {}],
    ['prepared', 'linkOver', 'new', { prepare: (file: OpenFile) => file.truncate(1) }],
  ] as const;
  for (const [kind, method, content, options] of lateWrites) {
    it(`gets a chmod in the moment before its commit: ${kind}`, async (t) => {
      const path = `/docs/late-${kind}`;
      await files.write(path, 'old');
      const { vfs } = fixture.http.other;
      const commit = vfs[method].bind(vfs) as (...args: unknown[]) => Promise<never>;
      t.mock.method(vfs, method).mock.mockImplementationOnce(async (...args: unknown[]) => {
        await files.setAttributes(path, { mode: 0o600 });
        return await commit(...args);
      });
      await files.write(path, content, options);
      assert.deepEqual(await traits(path), ['0:0 600']);
    });
  }

  for (const [kind, Body, count] of [
    ['small', 'new', 1],
    ['large', LARGE, 3],
  ] as const) {
    it(`of a ${kind} object has its ETag and its description after ${count} commits`, async (t) => {
      const object = { Bucket, Key: `counted-${kind}` };
      const commit = t.mock.method(fixture.http.own.meta, 'commit');
      for (const round of [1, 2]) {
        await s3.putObject({ ...object, Body, ContentType: 'a/b', Metadata: { round: `${round}` } });
        const { ETag, Metadata } = await s3.headObject(object);
        const md5 = `"${createHash('md5').update(Body).digest('hex')}"`;
        assert.deepEqual(
          [commit.mock.callCount(), ETag, Metadata],
          [round * count, md5, { round: `${round}` }],
        );
        await files.xattrs.set(`/docs/${object.Key}`, 'system.posix_acl_access', sharedWith(9));
      }
    });
  }

  for (const isLinked of [false, true]) {
    it(`loses the privileges and the description of the old content${isLinked ? ', with a link' : ''}`, async () => {
      await s3.putObject({ Bucket, Key: 'program', Body: 'old', ContentType: 'a/b', Metadata: { a: 'b' } });
      if (isLinked) await link('/docs/program', '/docs/program-link');
      await files.setAttributes('/docs/program', { mode: 0o6755 });
      await files.xattrs.set('/docs/program', 'security.capability', 'all');
      await files.write('/docs/program', 'new');
      assert.deepEqual(
        [await traits('/docs/program'), await files.xattrs.list('/docs/program')],
        [['0:0 755'], []],
      );
    });
  }
});

describe('new content of a file with two names', () => {
  async function linked(name: string, content: string | Uint8Array = 'old'): Promise<string> {
    await files.write(`/docs/${name}`, content);
    await link(`/docs/${name}`, `/docs/${name}-link`);
    return `/docs/${name}`;
  }

  it('brings its own description, tag and time', async () => {
    await s3.putObject({ Bucket, Key: 'told', Body: 'old', ContentType: 'a/b', Metadata: { a: 'b' } });
    await link('/docs/told', '/docs/told-link');
    const { ETag } = await s3.putObject({ Bucket, Key: 'told', Body: 'new', Metadata: { c: 'd' } });
    const head = await s3.headObject({ Bucket, Key: 'told-link' });
    assert.deepEqual([head.ETag, head.Metadata], [ETag, { c: 'd' }]);
    assert.equal(ETag, `"${createHash('md5').update('new').digest('hex')}"`);
    await files.write('/docs/told', '', { attributes: { mtime: { sec: 5, nsec: 0 }, mode: 0o640 } });
    const { size, modified, mode } = await files.stat('/docs/told-link');
    assert.deepEqual([size, modified.getTime(), mode], [0, 5000, 0o640]);
  });

  it('has a new version, and needs the expected one', async () => {
    const path = await linked('versioned');
    const { version } = await files.stat(path);
    const prepare = async (): Promise<void> => void (await files.write(`${path}-link`, 'old'));
    await assert.rejects(files.write(path, 'new', { ifVersion: version, prepare }), VersionMismatch);
    assert.equal(await files.readText(path), 'old');
  });

  it('may have more chunks than one commit of a copy takes', async () => {
    const path = await linked('large');
    const last = 2 * COPY_CHUNKS_PER_COMMIT_MAX;
    await files.write(path, [], {
      async prepare(file) {
        for (let chunk = 0; chunk <= last; chunk++) await file.write(chunkStart(chunk), bytes('x'));
        await file.truncate(chunkStart(last) + 9);
      },
    });
    const large = await files.stat(`${path}-link`);
    assert.deepEqual([large.size, large.allocatedBytes], [chunkStart(last) + 9, last + 1]);
    await files.write(path, 'small');
    assert.equal((await files.stat(`${path}-link`)).allocatedBytes, 5);
  });

  it('does not disturb a download', async () => {
    const old = randomBytes(3 * MIB);
    const path = await linked('read', old);
    const pieces: Uint8Array[] = [];
    for await (const piece of files.read(path)) {
      if (pieces.push(piece) === 1) await files.write(path, 'new');
    }
    assert.ok(Buffer.concat(pieces).equals(old));
  });
});

describe('new content from a person', () => {
  const user = identityOf(9, 9);
  const WAYS: Readonly<Record<string, () => Tree>> = {
    'at a gateway': () => asPerson({ meta: fixture.http.other.meta, files: fixture.http.other.vfs }, user),
    'with her own key': () => {
      const { meta, vfs } = fixture.http.cluster.mount({ owner: { uid: 9, gid: 9 } });
      return asPerson({ meta, files: vfs }, user);
    },
  };
  for (const [at, [way, treeOf]] of Object.entries(WAYS).entries()) {
    it(`needs the right to write the file, and changes no right: ${way}`, async () => {
      const hers = new Files(treeOf(), { uid: 9, gid: 9 });
      for (const mode of [0o777, 0o1777, 0o755]) {
        const path = `/person-${at}-${mode}/file`;
        await files.mkdir(posix.dirname(path), { mode });
        await shared(path);
        for (const name of ['user.comment', 'trusted.label', 'security.NTACL']) {
          await files.xattrs.set(path, name, name);
        }
        const old = await traits(path);
        await hers.write(path, 'new', { attributes: { mtime: { sec: 5, nsec: 0 } } });
        await assert.rejects(hers.write(path, 'open', { attributes: { mode: 0o666 } }), { code: 'EPERM' });
        assert.deepEqual([await files.readText(path), await traits(path)], ['new', old]);
        await files.setAttributes(path, { mode: 0o640 });
        await assert.rejects(hers.write(path, 'more'), { code: 'EACCES' });
      }
    });
  }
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

    it(`of ${way} stays open to the group of a project with a default access list`, async () => {
      const project = `project-${at}`;
      await files.mkdir(`/docs/${project}`);
      const list = formatAcl(acl('u::rwx,u:9:r-x,g::rwx,m::rwx,o::---'));
      await files.xattrs.set(`/docs/${project}`, 'system.posix_acl_default', list);
      await files.write(`/docs/${project}/plan`, 'old');
      await shared(`/docs/${project}/shared`);
      for (const name of ['plan', 'shared']) await copy(`${project}/${name}`, `${project}/${name}.copy`);
      assert.deepEqual(await traits(`/docs/${project}/plan.copy`), await traits(`/docs/${project}/plan`));
      assert.equal((await files.stat(`/docs/${project}/shared.copy`)).mode, 0o600);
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
