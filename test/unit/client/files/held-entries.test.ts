import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { GetAttrRequest } from '../../../../src/gen/ringfs/v1/meta.ts';
import { all } from '../../../support/meta/history-site.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { PathUser } from '../../../support/mount/path-user.ts';

/**
 * The names and sizes in a listing whose page lacks the attributes of the held file `w/file`. Its
 * holder runs `change` before the request for them arrives.
 */
async function listedAround(change: (holder: PathUser) => Promise<void>): Promise<string[]> {
  let listed: string[] = [];
  await MountScene.run(async (scene) => {
    const { network, timers } = scene.cluster;
    const [reader, mount] = [await scene.mount('reader', { worksAhead: false }), await scene.mount('holder')];
    const holder = new PathUser(mount.vfs, mount.meta);
    await reader.files.mkdir('/w');
    await timers.sleep(3_000);
    await mount.busyIn('/w');
    await reader.files.write('/w/other', '');
    await holder.put('w/file', 'old');
    const ino = await holder.ino('w/file');
    let changed: Promise<void> | undefined;
    network.onDeliver = ({ kind, body }) => {
      if (changed !== undefined || kind !== 'request') return true;
      const isAsked = body.$case === 'getAttr' && (body.value as GetAttrRequest).ino === ino;
      if (!isAsked) return body.$case !== 'looked';
      changed = change(holder);
      return false;
    };
    listed = (await all(reader.files.list('/w'))).map(({ name, size }) => `${name} ${size}`);
    assert.ok(changed !== undefined);
    await changed;
  });
  return listed;
}

describe('a listing, while the holder of a file changes its name', () => {
  it('has a name that is replaced', async () => {
    const save = async (holder: PathUser): Promise<void> => {
      await holder.put('w/new', 'longer');
      await holder.mv('w/new', 'w/file');
    };
    assert.deepEqual(await listedAround(save), ['file 6', 'other 0']);
  });

  it('leaves out a name that is removed', async () => {
    assert.deepEqual(await listedAround((holder) => holder.rm('w/file')), ['other 0']);
  });
});
