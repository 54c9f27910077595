import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { MetaClient } from '../../../../src/client/meta/meta-client.ts';
import { LEVEL } from '../../../../src/core/namespace/level.ts';
import { askingAs, type PurgeInfo, type PurgeOptions, purgeOwn } from '../../../../src/library/purge.ts';
import { HistorySite } from '../../../support/meta/history-site.ts';
import { errnoOf, pastMountOf, textAt } from '../../../support/mount/past-mount.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const [ALICE, BOB] = [5, 6];
const ROOT = { caller: { uid: 0, gid: 0, pid: 1 } };

const purge = (
  client: MetaClient,
  uid: number,
  path: string,
  options: PurgeOptions = {},
): Promise<PurgeInfo> => purgeOwn(askingAs(client.snapshots, uid), path, options);

const read = (site: HistorySite, at: string, path: string): Promise<string> =>
  textAt(pastMountOf(site), ROOT, `/.snapshots/${at}${path}`).catch(errnoOf);

async function give(site: HistorySite, uid: number, ...paths: string[]): Promise<void> {
  for (const path of paths) {
    if ((await site.attr(path)) === undefined) {
      await site.commit(op.owned(op.mkfile(...(await site.entry(path))), uid));
    }
    await site.commit(op.setAttr(await site.ino(path), { uid }));
    await site.write(path, `${path} of ${uid}`);
  }
}

const run = (test: (site: HistorySite) => Promise<void>): Promise<void> =>
  HistorySite.run(async (site) => {
    await site.make('/d/');
    await test(site);
    assert.deepEqual((await namespaceFindings(site.cluster.machine.store)).findings, []);
  });

describe('a purge by an owner', () => {
  it('takes only what she owns and owned then', () =>
    run(async (site) => {
      await give(site, ALICE, '/d/hers', '/d/given', '/d/stays');
      await give(site, BOB, '/d/his', '/d/taken');
      const first = await site.later();
      await give(site, BOB, '/d/given');
      await give(site, ALICE, '/d/taken');
      const second = await site.later();
      for (const name of ['hers', 'given', 'his', 'taken']) await site.remove(`/d/${name}`);
      const { files, remains } = await purge(site.user, ALICE, '/d');
      assert.deepEqual([files, remains], [2, []]);
      const texts = (at: string): Promise<string[]> =>
        Promise.all(['hers', 'given', 'his', 'taken', 'stays'].map((name) => read(site, at, `/d/${name}`)));
      assert.deepEqual(await texts(first), [
        'ENODATA',
        '/d/given of 5',
        '/d/his of 6',
        '/d/taken of 6',
        '/d/stays of 5',
      ]);
      assert.deepEqual(await texts(second), [
        'ENODATA',
        '/d/given of 6',
        '/d/his of 6',
        'ENODATA',
        '/d/stays of 5',
      ]);
    }));

  it("gives one answer for another user's file and for no file", () =>
    run(async (site) => {
      await give(site, BOB, '/d/kept', '/d/gone');
      await site.later();
      await site.remove('/d/gone');
      for (const path of ['/d', '/d/kept', '/d/gone', '/d/never', '/d/kept/x']) {
        await assert.rejects(purge(site.user, ALICE, path), { code: 'ENOENT', reason: /no earlier version/ });
      }
    }));

  it('leaves a snapshot whole, and says what remains', () =>
    run(async (site) => {
      await give(site, ALICE, '/d/f', '/d/moved');
      await site.admin.snapshots.take('s', '/d', false);
      const first = await site.later();
      // The next version still has the chunk that the snapshot needs.
      await site.commit(op.setAttr(await site.ino('/d/f'), { mode: 0o664 }));
      const second = await site.later();
      await site.write('/d/f', 'secret');
      const third = await site.later();
      await site.remove('/d/f');
      await site.move('/d/moved', '/moved');
      const { versions, remains } = await purge(site.user, ALICE, '/d');
      assert.equal(versions, 2);
      assert.match(remains.join('\n'), /snapshots such as s: 2\n.*still exist: 1$/);
      assert.equal(await textAt(pastMountOf(site), ROOT, '/d/.snapshots/s/f'), '/d/f of 5');
      assert.deepEqual(await Promise.all([first, second, third].map((at) => read(site, at, '/d/f'))), [
        '/d/f of 5',
        'ENODATA',
        'ENODATA',
      ]);
    }));

  it('changes nothing without consent, and takes nothing that came after its plan', () =>
    run(async (site) => {
      await give(site, ALICE, '/d/old', '/d/new');
      const at = await site.later();
      await site.remove('/d/old');
      await purge(site.user, ALICE, '/d', { confirm: () => false });
      assert.equal(await read(site, at, '/d/old'), '/d/old of 5');
      const confirm = (): Promise<boolean> => site.remove('/d/new').then(() => true);
      assert.match((await purge(site.user, ALICE, '/d', { confirm })).remains.join(), /after the plan: 1/);
      assert.deepEqual(
        [await read(site, at, '/d/old'), await read(site, at, '/d/new')],
        ['ENODATA', '/d/new of 5'],
      );
    }));

  it('stays within the path and the time of its key', () =>
    run(async (site) => {
      await give(site, ALICE, '/d/before', '/outside');
      const first = await site.later();
      await site.remove('/d/before');
      await site.later();
      const client = await site.clientWith('inner', '/d');
      await site.later();
      await site.move('/outside', '/d/f');
      await site.write('/d/f', 'inside');
      const second = await site.later();
      await site.remove('/d/f');
      assert.equal((await purge(client, ALICE, '/')).versions, 1);
      assert.deepEqual(
        [
          await read(site, first, '/d/before'),
          await read(site, first, '/outside'),
          await read(site, second, '/d/f'),
        ],
        ['/d/before of 5', '/outside of 5', 'ENODATA'],
      );
      const request = { root: 1, names: [], uid: ALICE, request: new Uint8Array(16) };
      await assert.rejects(client.snapshots.purgeOwn(request), { code: 'ESTALE' });
      await assert.rejects(purge(await site.clientWith('reader', '/d', true), ALICE, '/'), { code: 'EROFS' });
    }));

  it("takes from a person's key only her uid, and from a machine's key any but that of root", () =>
    run(async (site) => {
      const { cluster } = site;
      const kinds = { person: { squash: { uid: ALICE, gid: ALICE } }, machine: { rootSquash: true } };
      const outcomes: unknown[] = [];
      for (const [name, rights] of Object.entries(kinds)) {
        const client = cluster.client(name, {
          addresses: [await cluster.addressOfKey(name, { ...rights, mayPurge: true })],
        });
        await give(site, ALICE, '/d/f');
        await site.later();
        await site.remove('/d/f');
        for (const uid of [0, BOB, ALICE]) {
          outcomes.push(await purge(client, uid, '/d/f').then(({ versions }) => versions, errnoOf));
        }
      }
      assert.deepEqual(outcomes, ['EPERM', 'EPERM', 1, 'EPERM', 'ENOENT', 1]);
    }));

  it('is refused to each kind of name of release 0.4.0', () =>
    run(async (site) => {
      await give(site, ALICE, '/d/f');
      const at = await site.later();
      await site.remove('/d/f');
      for (const [name, rights] of Object.entries({
        root: {},
        person: { squash: { uid: ALICE, gid: ALICE } },
      })) {
        const client = site.cluster.client(name, {
          addresses: [await site.cluster.addressOfKey(name, rights)],
        });
        await assert.rejects(purge(client, ALICE, '/d/f'), {
          code: 'EPERM',
          message: new RegExp(`ringfs client set ${name}`),
        });
      }
      assert.equal(await read(site, at, '/d/f'), '/d/f of 5');
    }));

  it('runs once at a time for each user, and is paced', () =>
    run(async (site) => {
      const { timers } = site.cluster;
      const outcomes = (uids: number[]): Promise<unknown[]> =>
        Promise.all(uids.map((uid) => purge(site.user, uid, '/d').catch(errnoOf)));
      assert.deepEqual(await outcomes([ALICE, ALICE, BOB]), ['ENOENT', 'EBUSY', 'ENOENT']);
      const startMs = timers.nowMs();
      assert.deepEqual(await outcomes([1, 2, 3, 4, 5]), [...Array(4).fill('ENOENT'), 'EBUSY']);
      assert.ok(timers.nowMs() - startMs >= 750);
    }));

  it('needs its cluster level', () =>
    HistorySite.run(
      (site) => assert.rejects(purge(site.user, ALICE, '/d'), { code: 'EOPNOTSUPP' }),
      true,
      LEVEL.permissions - 1,
    ));
});
