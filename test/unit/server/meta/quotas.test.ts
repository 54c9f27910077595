import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../../src/base/errno.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import type { Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { type QuotaId, QuotaKind } from '../../../../src/gen/ringfs/v1/usage.ts';
import { leaderFixture } from '../../../support/meta/meta-server-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const directory = (id: number): QuotaId => ({ kind: QuotaKind.DIRECTORY, id });

async function scene() {
  const fixture = await leaderFixture();
  const admin = await fixture.client();
  const ino = async (...ops: Op[]): Promise<number> => {
    const { body } = await fixture.timers.resolve(admin.commit(ops));
    assert.equal(body?.$case, 'ok');
    return body.value.results.at(-1)!.ino;
  };
  const limit = (target: QuotaId, value: number, dimension = 'files') =>
    admin.ask(
      { $case: 'changeQuota', value: { target, [dimension]: { value }, force: false } },
      'changeQuota',
    );
  return { fixture, admin, ino, limit };
}

describe('quotas at the leader', () => {
  it('show a client with a path nothing from outside but its room', async () => {
    const { fixture, ino, limit } = await scene();
    const [home, other] = [await ino(op.mkdir(ROOT_INO, 'home')), await ino(op.mkdir(ROOT_INO, 'other'))];
    const inner = await ino(op.mkdir(home, 'inner'));
    for (const id of [ROOT_INO, other, inner]) await limit(directory(id), 10);
    await limit({ kind: QuotaKind.USER, id: 0 }, 5);
    const client = await fixture.clientWith({ subtree: { ino: 0, path: '/home' } });
    for (const value of [{}, { of: directory(inner) }]) {
      const { quotas } = await client.ask({ $case: 'listQuotas', value }, 'listQuotas');
      assert.deepEqual(
        quotas.map(({ path }) => path),
        ['/inner'],
      );
    }
    const place = { ino: home, uid: 0, gid: 0 };
    const { inodes, inodesFree } = await client.ask({ $case: 'statFs', value: { place } }, 'statFs');
    assert.deepEqual([inodes, inodesFree], [1, 7]);
    const refused = [
      await client.ask({ $case: 'listQuotas', value: { of: directory(other) } }, 'error'),
      await client.ask({ $case: 'getUsage', value: { inos: [ROOT_INO], flush: false } }, 'error'),
      await client.ask({ $case: 'listQuotas', value: { of: { kind: QuotaKind.USER, id: 0 } } }, 'error'),
    ];
    assert.deepEqual(
      refused.map(({ errno }) => errno),
      [ERRNO.ESTALE, ERRNO.ESTALE, ERRNO.EACCES],
    );
    assert.deepEqual(fixture.audited.filter(({ action }) => action === 'quota.set').length, 4);
  });

  it('show such a client no more if it asks as an observer', async () => {
    const { fixture, ino, limit } = await scene();
    const [home, other] = [await ino(op.mkdir(ROOT_INO, 'home')), await ino(op.mkdir(ROOT_INO, 'other'))];
    await limit(directory(other), 10);
    await limit({ kind: QuotaKind.USER, id: 0 }, 5);
    const client = await fixture.clientWith({ subtree: { ino: 0, path: '/home' } });
    const observer = fixture.stub(client.principal);
    await observer.observe();
    for (const place of [other, home, 999_999]) {
      const request = { $case: 'statFs', value: { place: { ino: place, uid: 0, gid: 0 } } } as const;
      assert.deepEqual(await observer.call(request), await client.call(request));
    }
  });

  it('let no commit pass that fails in the dry run, and would succeed behind another one', async () => {
    const { fixture, admin, ino, limit } = await scene();
    const full = await ino(op.mkdir(ROOT_INO, 'full'));
    await ino(op.mkfile(ROOT_INO, 'a'));
    await limit(directory(full), 0);
    await ino(op.mkdir(ROOT_INO, 'warm'));
    fixture.replica.hold();
    const commits = [
      admin.commit([op.rename(ROOT_INO, 'a', ROOT_INO, 'b')]),
      admin.commit([op.rename(ROOT_INO, 'b', full, 'b')], { ackedBelow: 1 }),
    ];
    await fixture.timers.until(() => fixture.replica.held === 2, 1_000, 'two proposals');
    fixture.replica.release();
    const results = await fixture.timers.resolve(Promise.all(commits));
    assert.deepEqual(
      results.map(({ body }) => body?.$case),
      ['ok', 'rejected'],
    );
  });

  for (const way of ['move', 'move onto a file', 'chown'] as const) {
    for (const order of ['before', 'after'] as const) {
      it(`count what a file gains right ${order} a ${way} brings it into one`, async () => {
        const { fixture, admin, ino, limit } = await scene();
        const small = await ino(op.mkdir(ROOT_INO, 'small'));
        const file = await ino(op.mkfile(ROOT_INO, 'f'));
        await limit(way === 'chown' ? { kind: QuotaKind.USER, id: 7 } : directory(small), 100, 'bytes');
        if (way === 'move onto a file') await ino(op.mkfile(small, 'f'));
        await ino(op.mkdir(ROOT_INO, 'warm'));
        const ops = [
          op.write(file, [op.inline(0, new Uint8Array(101))]),
          way === 'chown' ? op.setAttr(file, { uid: 7 }) : op.rename(ROOT_INO, 'f', small, 'f'),
        ];
        if (order === 'after') ops.reverse();
        fixture.replica.hold();
        const commits = [];
        for (const each of ops) {
          const { held } = fixture.replica;
          commits.push(admin.commit([each], { ackedBelow: 1 }));
          await fixture.timers.until(() => fixture.replica.held > held, 1_000, 'a proposal');
        }
        fixture.replica.release();
        const results = await fixture.timers.resolve(Promise.all(commits));
        const errnos = results.flatMap(({ body }) => (body?.$case === 'rejected' ? [body.value.errno] : []));
        assert.deepEqual(errnos, [ERRNO.EDQUOT]);
      });
    }
  }

  it('give each copy of a refused commit the same answer, also after the limit has risen', async () => {
    const { fixture, admin, limit } = await scene();
    await limit(directory(ROOT_INO), 0);
    const send = async (): Promise<unknown> => {
      const { body } = await fixture.timers.resolve(
        admin.commit([op.mkfile(ROOT_INO, 'f')], { sequence: 1, ackedBelow: 1 }),
      );
      return body?.$case === 'rejected' ? body.value.errno : body?.$case;
    };
    assert.equal(await send(), ERRNO.EDQUOT);
    await limit(directory(ROOT_INO), 9);
    assert.equal(await send(), ERRNO.EDQUOT);
  });
});
