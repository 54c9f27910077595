import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { MIB } from '../../../src/base/limits.ts';
import { Files } from '../../../src/client/files/files.ts';
import { identityOf } from '../../../src/core/access/person.ts';
import { LinkState } from '../../../src/gen/ringfs/v1/admin.ts';
import type { LinkRecords, OpenLink } from '../../../src/protocols/http/links/link-records.ts';
import { GatewayFixture } from '../../support/mount/gateway-fixture.ts';
import { S3Fixture } from '../../support/mount/s3-fixture.ts';
import { bytes } from '../../support/mount/vfs-fixture.ts';

const FILE = '/docs/shared/large';
/** More than the buffers of a connection hold. */
const SIZE = 32 * MIB;

async function filesOf({ other: { meta, vfs } }: GatewayFixture): Promise<Files> {
  const files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
  await files.write(FILE, [], { parents: true, prepare: (file) => file.truncate(SIZE) });
  return files;
}

/** Downloads through a link of the user 9 to `target`, with `change` after the headers. */
async function download(
  t: TestContext,
  target: string,
  rest: string,
  change: (files: Files) => Promise<unknown>,
): Promise<number> {
  let state: OpenLink | undefined;
  const links = { open: async () => state } as Partial<LinkRecords> as LinkRecords;
  const gateway = await GatewayFixture.start({}, { find: async () => undefined }, { links });
  t.after(() => gateway.close());
  const files = await filesOf(gateway);
  const link = { ino: (await files.stat(target)).ino, path: bytes(target) } as LinkState['link'];
  state = { ...LinkState.decode(bytes('')), link, identity: identityOf(9, 9) };
  const response = await fetch(`http://127.0.0.1:${gateway.port}/s/secret${rest}`);
  assert.equal(response.status, 200);
  await change(files);
  gateway.timers.advance(1000);
  return (await response.arrayBuffer()).byteLength;
}

describe('a download whose file is closed meanwhile', () => {
  for (const [target, rest, closed] of [
    [FILE, '', FILE],
    [FILE, '', '/docs'],
    ['/docs', '/shared/large', '/docs/shared'],
    ['/docs/shared', '/?zip', '/docs'],
  ] as const) {
    it(`breaks off at the link ${target}${rest} after a chmod of ${closed}`, (t) =>
      assert.rejects(
        download(t, target, rest, (files) => files.setAttributes(closed, { mode: 0o700 })),
        /terminated/,
      ));
  }

  it('goes on at a link if the file is only replaced', async (t) => {
    assert.equal(await download(t, FILE, '', (files) => files.write(FILE, 'new')), SIZE);
  });

  it('goes on over S3, as a read of an open file does, and is the last one', async (t) => {
    const fixture = await S3Fixture.start();
    t.after(() => fixture.close());
    const files = await filesOf(fixture.http);
    const [s3, object] = [fixture.client('person'), { Bucket: 'docs', Key: 'shared/large' }];
    const { Body } = await s3.getObject(object);
    await files.setAttributes(FILE, { mode: 0o600 });
    assert.equal((await Body?.transformToByteArray())?.length, SIZE);
    await assert.rejects(s3.getObject({ ...object, Range: 'bytes=1-2' }), { name: 'AccessDenied' });
  });
});
