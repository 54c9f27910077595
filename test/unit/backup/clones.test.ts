import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { hasPassed, readDescent, TIMELINES_MAX } from '../../../src/core/namespace/descent.ts';
import type { BackupSite } from '../../support/meta/backup-site.ts';
import { test } from '../../support/meta/backup-test.ts';
import { NamespaceFixture } from '../../support/namespace/namespace-fixture.ts';

const idsOf = async (backups: BackupSite): Promise<string[]> => (await backups.backups()).map(({ id }) => id);

describe('a cloned disk image', () => {
  test('is refused after a backup of its original, and never replaces that one', async (backups) => {
    await backups.create();
    const clone = await backups.clone();
    for (const _ of [1, 2]) await backups.create();
    const unknown = (await idsOf(backups)).slice(1);
    for (const _ of [1, 2]) await assert.rejects(backups.create(clone), /lacks the last backup/);
    await backups.create(clone, true);
    const { backup } = await backups.create(clone);
    await backups.prune(1, {}, { onlyOrigin: backup });
    assert.deepEqual(await idsOf(backups), [...unknown, backup.id]);
    await backups.prune(1);
    assert.deepEqual(await idsOf(backups), [unknown[1], backup.id]);
    await assert.rejects(backups.create(), /may be a copy/);
  });

  test('is refused for each directory once its original has saved any', async (backups, site) => {
    await site.make('/other/', '/third/');
    await backups.create();
    const clone = await backups.clone();
    await backups.create({}, false, { path: '/other' });
    for (const path of ['/src', '/other', '/third']) {
      await assert.rejects(backups.create(clone, false, { path }), /lacks the last backup/);
    }
    await backups.create();
    await backups.create(clone, true);
    await backups.create(clone);
  });

  test('replaces no backup that its original makes at the same time', async (backups) => {
    await backups.create();
    const self = { holder: 'another', process: '', hasEnded: () => false };
    const clone = await backups.clone();
    await Promise.all([backups.create({ self }), backups.create({ ...clone, self })]);
    assert.equal((await backups.prune(1)).kept, 2);
  });

  test('is refused at other addresses, and goes on there after a move', async (backups) => {
    await backups.create();
    const moved = { ...(await backups.clone()), addresses: ['b:1'] };
    await assert.rejects(backups.create(moved), /other addresses/);
    await backups.create(moved, true);
    await backups.create(moved);
    assert.equal((await backups.prune(1)).kept, 1);
  });
});

describe('the descent of a cluster', () => {
  test('has a timeline for each leader, and later backups replace earlier ones', async (backups, site) => {
    for (const leader of [1, 0, 1]) {
      await backups.create();
      site.cluster.depose();
      site.cluster.elect(leader);
    }
    assert.equal((await backups.prune(1)).kept, 1);
    assert.equal((await backups.create()).backup.milestones.length, 2);
    assert.equal((await site.admin.versions.setMilestone()).length, 4);
  });

  it('forgets the oldest timeline', async () => {
    const { machine } = new NamespaceFixture();
    for (let at = 0; at <= TIMELINES_MAX; at++) {
      machine.apply({ body: { $case: 'setMilestone', value: { timeline: `${at}` } } });
    }
    const { milestones } = await readDescent(machine.store);
    assert.deepEqual(
      ['0', '1'].map((timeline) => hasPassed(milestones, { timeline, index: 0 })),
      [false, true],
    );
  });
});
