import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Files } from '../../../../src/client/files/files.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';

const SEC = 1_000_000_000;
const dated = (sec: number) => ({ parents: true, attributes: { mtime: { sec, nsec: 0 } } });

/** Each gives /docs/a the content `new`, and no later time than SEC. */
const CHANGES: Readonly<Record<string, (files: Files, sec: number) => Promise<unknown>>> = {
  'an upload': (files, sec) => files.write('/docs/a', 'new', dated(sec)),
  'a rename': async (files, sec) => {
    await files.write('/docs/b', 'new', dated(sec));
    await files.rename('/docs/b', '/docs/a');
  },
  'a rename of the folder': async (files, sec) => {
    await files.write('/other/a', 'new', dated(sec));
    await files.rename('/docs', '/former');
    await files.rename('/other', '/docs');
  },
};

describe('a client that asks by date, as a Mac does', () => {
  const site = new DavFixture();
  const get = (path: string, headers = {}, gateway = site.gateway) =>
    gateway.ask(path, { headers: { authorization: 'Bearer alice-token', ...headers } });

  for (const [name, change] of Object.entries(CHANGES)) {
    for (const sec of [SEC - 60, SEC]) {
      it(`gets the new content after ${name} with ${sec === SEC ? 'the same' : 'an earlier'} time`, async () => {
        await site.files.write('/docs/a', 'old', dated(SEC));
        const since = { 'if-modified-since': String((await get('/dav/docs/a')).headers['last-modified']) };
        assert.equal((await get('/dav/docs/a', since)).status, 304);
        await change(site.files, sec);
        // Neither a second question nor a gateway that has not seen the old version may forget it.
        const second = await site.secondGateway();
        for (const answer of [
          await get('/dav/docs/a', since),
          await get('/dav/docs/a', since),
          await get('/v1/files/docs/a', since),
          await get('/dav/docs/a', since, second),
        ]) {
          assert.deepEqual([answer.status, String(answer.body)], [200, 'new']);
        }
      });
    }
  }

  it('keeps its own upload, until another one comes in the same second', async () => {
    const time = { 'x-oc-mtime': String(SEC) };
    await site.alice.put('a', '', time);
    const since = {
      'if-modified-since': (await site.alice.ask('PUT', 'a', time, 'hers')).headers['last-modified']!,
    };
    assert.equal(await site.alice.status('GET', 'a', since), 304);
    await site.as('admin').put('a', 'theirs', time);
    assert.equal(String((await site.alice.ask('GET', 'a', since)).body), 'theirs');
  });

  it('does not save over an older file that has taken the name', async () => {
    await site.files.write('/a', 'restored', dated(SEC - 60));
    const unless = (sec: number) => ({ 'if-unmodified-since': new Date(sec * 1000).toUTCString() });
    assert.equal(await site.alice.put('a', 'x', unless(SEC)), 412);
    assert.equal(await site.alice.put('a', 'x', unless(SEC - 60)), 204);
  });
});

it('S3 sends an object that has changed without a later time', async (t) => {
  const fixture = await S3Fixture.start();
  t.after(() => fixture.close());
  const [s3, object] = [fixture.client('all'), { Bucket: 'docs', Key: 'a' }];
  const status = (IfModifiedSince: Date | undefined) =>
    s3.getObject({ ...object, IfModifiedSince }).then(
      ({ Body }) => Body?.transformToString(),
      (error: { $metadata: { httpStatusCode: number } }) => error.$metadata.httpStatusCode,
    );
  await fixture.http.put(`docs/a?parents&modified=${SEC * 1000}`, 'old');
  const { LastModified } = await s3.headObject(object);
  assert.equal(await status(LastModified), 304);
  for (const sec of [SEC, SEC - 60]) {
    await fixture.http.put(`docs/a?modified=${sec * 1000}`, 'new');
    assert.deepEqual([await status(LastModified), await status(new Date((SEC + 60) * 1000))], ['new', 'new']);
  }
  assert.equal(await status(new Date('2100-01-01')), 304);
});
