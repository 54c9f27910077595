import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { ownFolder } from '../../../src/client/files/own-folder.ts';
import { treePath } from '../../../src/client/files/tree-path.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import { errnoOf, inodeAt, pastMountOf } from '../../support/mount/past-mount.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const MALLORY = 5;

const outcome = (meta: MetaClient, path: string, uid = 0): Promise<string> =>
  meta
    .topology()
    .then(() => ownFolder({ meta }, treePath(path), { uid, stamp: meta.stamp }))
    .then((found) => (found === undefined ? 'missing' : 'accepted'), errnoOf);

const setTop = (site: HistorySite, mode: number): Promise<unknown> =>
  site.commit(op.setAttr(ROOT_INO, { mode }));

async function plant(site: HistorySite, path: string): Promise<void> {
  await site.make(`${path}/`);
  await site.commit(op.setAttr(await site.ino(path), { uid: MALLORY }));
}

describe('a folder with a well-known name', () => {
  it('is refused if any user could have made a step of its path', () =>
    HistorySite.run(async (site) => {
      await plant(site, '/hers');
      await site.make('/hers/below/', '/roots/');
      const outcomes = (uid?: number): Promise<string[]> =>
        Promise.all(['/hers', '/hers/below', '/roots', '/none'].map((path) => outcome(site.user, path, uid)));
      await setTop(site, 0o1777);
      assert.deepEqual(await outcomes(), ['EPERM', 'EPERM', 'accepted', 'missing']);
      assert.deepEqual(await outcomes(MALLORY), ['accepted', 'accepted', 'accepted', 'missing']);
      await setTop(site, 0o755);
      assert.deepEqual(await outcomes(), ['accepted', 'accepted', 'accepted', 'missing']);
    }));

  it('stays in use if it is from before level 7', () =>
    HistorySite.run(
      async (site) => {
        await setTop(site, 0o1777);
        await plant(site, '/given');
        assert.equal(await outcome(site.user, '/given'), 'accepted');
        const value = { level: LEVEL.permissions };
        await proposeCommand(site.cluster.leader!.replica, { $case: 'raiseLevel', value });
        const late = site.cluster.client('late');
        await late.commit([op.owned(op.mkdir(ROOT_INO, 'planted'), MALLORY)]);
        assert.deepEqual(
          [await outcome(late, '/given'), await outcome(late, '/planted')],
          ['accepted', 'EPERM'],
        );
      },
      true,
      LEVEL.permissions - 1,
    ));

  it('opens as `.snapshots` in the top directory only for the user who has made it', () =>
    HistorySite.run(async (site) => {
      await setTop(site, 0o1777);
      await plant(site, '/.snapshots');
      const mount = pastMountOf(site);
      const lookUp = (uid: number): Promise<string> =>
        inodeAt(mount, { caller: { uid, gid: uid, pid: 1 } }, '/.snapshots').then(() => 'found', errnoOf);
      assert.deepEqual(
        [await lookUp(0), await lookUp(6), await lookUp(MALLORY)],
        ['EACCES', 'EACCES', 'found'],
      );
    }));
});
