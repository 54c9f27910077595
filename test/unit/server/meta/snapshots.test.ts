import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { ERRNO } from '../../../../src/base/errno.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import type { MetaClient } from '../../../../src/client/meta/meta-client.ts';
import { lifetimeOf } from '../../../../src/core/namespace/history/lifetime.ts';
import { readHistory } from '../../../../src/core/namespace/history/read.ts';
import { followed } from '../../../../src/core/namespace/identity.ts';
import { TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { DIRECTORIES_OF_FILE_MAX } from '../../../../src/core/namespace/limits.ts';
import { knownBlocks } from '../../../../src/core/namespace/read.ts';
import type { Op, Snapshot } from '../../../../src/gen/ringfs/v1/namespace.ts';
import {
  SCHEDULE_CHECK_MS,
  SNAPSHOT_FLUSH_MS_MAX,
  SNAPSHOTS_PER_REPLY_MAX,
  SWEEP_CHECK_MS,
} from '../../../../src/server/meta/limits.ts';
import { BUSY_ELSEWHERE } from '../../../support/meta/busy-holder.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { leaderFixture } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf } from '../../../support/meta/stub-meta-client.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const MINUTE_MS = 60_000;

/** Runs `test` in the virtual time of a cluster. */
async function inCluster(
  test: (cluster: MetaCluster, admin: MetaClient) => Promise<void>,
  options: ConstructorParameters<typeof MetaCluster>[0] = {},
): Promise<void> {
  const cluster = new MetaCluster(options);
  await cluster.timers.resolve(test(cluster, cluster.client('admin')));
}

const made = async (client: MetaClient, ...ops: Op[]) => (await client.commit(ops)).results.at(-1)!.ino;
const names = async (client: MetaClient) => (await client.snapshots.list()).map(({ name }) => name);

async function listing(client: MetaClient, snapshot: Snapshot): Promise<string[]> {
  const past = client.snapshots.open(snapshot);
  return (await past.readdir(past.root!, EMPTY_BYTES, 1000, false)).entries.map(({ name }) => op.text(name));
}

/** A mount with a change in /d that the cluster does not have. */
async function mountAhead(cluster: MetaCluster): Promise<MetaClient> {
  const mount = cluster.client('mount', { worksAhead: true, ...BUSY_ELSEWHERE });
  await mount.commit([op.mkfile(ROOT_INO, 'first')]);
  await cluster.timers.sleep(3_000);
  await mount.readdir(ROOT_INO, EMPTY_BYTES, 100, true);
  const directory = await made(mount, op.mkdir(ROOT_INO, 'd'));
  await mount.commit([op.mkfile(directory, 'last')]);
  assert.ok(mount.stats().changesPending > 0);
  return mount;
}

describe('a snapshot', () => {
  it('has the pending changes of a mount, which keeps its delegation', () =>
    inCluster(async (cluster, admin) => {
      const mount = await mountAhead(cluster);
      const snapshot = await admin.snapshots.take('s', '/d', true);
      assert.ok((await listing(admin, snapshot)).includes('last'));
      assert.equal(mount.stats().delegationsRecalled, 0);
    }));

  it('names a silent mount, or fails if it is strict, and takes nothing from that mount', () =>
    inCluster(async (cluster, admin) => {
      await mountAhead(cluster);
      cluster.network.onDeliver = ({ kind, body }) => kind !== 'request' || body.$case !== 'looked';
      const startMs = cluster.timers.nowMs();
      await assert.rejects(admin.snapshots.take('s', '/d', true), { code: 'EBUSY', message: /mount/ });
      assert.ok(cluster.timers.nowMs() - startMs >= SNAPSHOT_FLUSH_MS_MAX);
      assert.deepEqual(await names(admin), []);
      assert.deepEqual((await admin.snapshots.take('s', '/d', false)).silentClients, ['mount']);
      assert.ok(!cluster.member(0).replica.proposed.some(({ body }) => body?.$case === 'revokeDelegations'));
    }));

  it('is taken once if the answer is lost with the leader', () =>
    inCluster(async (cluster, admin) => {
      cluster.network.onDeliver = ({ kind, body }) => {
        if (kind !== 'reply' || body.$case !== 'changeSnapshots' || cluster.leader !== cluster.member(0)) {
          return undefined;
        }
        cluster.elect(1);
        return false;
      };
      await admin.snapshots.take('s', '/', false);
      assert.equal(cluster.leader, cluster.member(1));
      assert.deepEqual(await names(admin), ['s']);
    }));

  it('is refused, without a change, for bad input and on a full disk', () =>
    inCluster(async (cluster, admin) => {
      await admin.commit([op.mkfile(ROOT_INO, 'file')]);
      await admin.snapshots.take('s', '/', false);
      const before = await readHistory(cluster.machine.store);
      for (const [name, path, code] of [
        ['s', '/', 'EEXIST'],
        ['t', '/none', 'ENOENT'],
        ['t', '/file', 'ENOTDIR'],
        ['a/b', '/', 'EINVAL'],
        ['', '/', 'EINVAL'],
        ['..', '/', 'EINVAL'],
      ] as const) {
        await assert.rejects(admin.snapshots.take(name, path, false), { code });
      }
      cluster.member(0).replica.room = 0;
      await assert.rejects(admin.snapshots.take('t', '/', false), { code: 'ENOSPC' });
      assert.deepEqual(await readHistory(cluster.machine.store), before);
      await admin.snapshots.delete(await admin.snapshots.find('s'));
      assert.deepEqual(await names(admin), []);
    }));

  it('gives ESTALE after its deletion, also if its name is used again', () =>
    inCluster(async (_, admin) => {
      const first = await admin.snapshots.take('s', '/', false);
      await admin.snapshots.delete(first);
      await admin.snapshots.take('s', '/', false);
      await assert.rejects(listing(admin, first), { code: 'ESTALE' });
      await admin.snapshots.delete(first);
      assert.deepEqual(await names(admin), ['s']);
    }));

  it('keeps nothing outside its directory, and shows nothing there', () =>
    inCluster(async (cluster, admin) => {
      await admin.commit([op.mkdir(ROOT_INO, 'd')]);
      const outside = await made(admin, op.mkfile(ROOT_INO, 'f'));
      await admin.commit([op.write(outside, [op.inline(0, 'old')])]);
      const past = admin.snapshots.open(await admin.snapshots.take('s', '/d', false));
      await admin.commit([op.write(outside, [op.inline(0, 'new')])]);
      await assert.rejects(past.getChunks(outside as typeof ROOT_INO, 0, 1), { code: 'ESTALE' });
      assert.ok((await readHistory(cluster.machine.store)).pastRows > 0);
      await cluster.timers.sleep(2 * SWEEP_CHECK_MS);
      assert.equal((await readHistory(cluster.machine.store)).pastRows, 0);
    }));

  it('keeps a hold that has grown after the sweeper has judged it', () =>
    inCluster(async (cluster, admin) => {
      const { machine } = cluster;
      const file = await made(admin, op.mkfile(ROOT_INO, 'f'));
      await admin.commit([op.write(file, [op.block(0, 10, 1, 0, 10), op.block(20, 10, 1, 0, 10)])]);
      await admin.snapshots.take('first', '/', false);
      await admin.commit([op.truncate(file, 10)]);
      const [key, value] = [...machine.store.scanSync(tableRange(TABLE.hold))][0]!;
      await admin.snapshots.take('second', '/', false);
      await admin.commit([op.truncate(file, 0)]);
      const rows = [{ key, died: lifetimeOf(key, value).died }];
      assert.equal(machine.apply({ body: { $case: 'forget', value: { rows } } }).value, 0);
      assert.deepEqual(await knownBlocks(machine.store, [op.blockId(1)]), [true]);
    }));

  it('lists a large directory that has changed all over', () =>
    inCluster(async (_, admin) => {
      const all = Array.from({ length: 900 }, (_each, i) => String(1000 + i));
      const old = all.filter((_name, i) => i % 3 !== 0 && i < 800);
      await admin.commit(old.map((name) => op.mkfile(ROOT_INO, name)));
      const snapshot = await admin.snapshots.take('s', '/', false);
      await admin.commit(
        all
          .map((name) => (old.includes(name) ? op.unlink(ROOT_INO, name) : op.mkfile(ROOT_INO, name)))
          .filter((_op, i) => i % 3 !== 1),
      );
      assert.deepEqual(await listing(admin, snapshot), old);
    }));

  it('is listed with more others than one reply has', () =>
    inCluster(async (_, admin) => {
      const all = Array.from({ length: SNAPSHOTS_PER_REPLY_MAX + 1 }, (_each, i) => `s${1000 + i}`);
      await Promise.all(all.map((name) => admin.snapshots.take(name, '/', false)));
      assert.deepEqual(await names(admin), all);
    }));

  it('is checked by meta check', () =>
    inCluster(async (cluster, admin) => {
      const file = await made(admin, op.mkfile(ROOT_INO, 'f'));
      await admin.commit([op.write(file, [op.block(0, 10, 1, 0, 10)])]);
      await admin.snapshots.take('s', '/', false);
      await admin.commit([op.truncate(file, 0), op.unlink(ROOT_INO, 'f')]);
      const { store } = cluster.machine;
      const found = async () => (await namespaceFindings(store)).findings.map(({ check }) => check);
      assert.deepEqual(await found(), []);
      for (const [table, check] of [
        [TABLE.pastInode, 'snapshot'],
        [TABLE.pastDentry, 'snapshot'],
        [TABLE.pastChunk, 'snapshot'],
        [TABLE.hold, 'block-holds'],
      ] as const) {
        const [key, value] = [...store.scanSync(tableRange(table))].at(-1)!;
        store.writeSync([{ type: 'del', key }]);
        assert.ok((await found()).includes(check), `table ${table}`);
        store.writeSync([{ type: 'put', key, value }]);
      }
    }));
});

describe('a schedule', () => {
  const schedule = { name: 'often', path: '/d', everySeconds: 60, keep: 2 };

  it('takes one snapshot in each period, through a new leader, and deletes only its own', () =>
    inCluster(async (cluster, admin) => {
      await admin.commit([op.mkdir(ROOT_INO, 'd')]);
      await admin.snapshots.take('often-by-hand', '/d', false);
      await admin.snapshots.setSchedule(schedule);
      await cluster.timers.sleep(2 * MINUTE_MS);
      cluster.elect(1);
      await cluster.timers.sleep(2 * MINUTE_MS + 10_000);
      const taken = cluster.members
        .flatMap(({ replica }) => replica.proposed)
        .flatMap(({ body }) => (body?.$case === 'createSnapshot' ? [body.value.name] : []));
      assert.ok(taken.length === 6 || taken.length === 7, taken.join());
      assert.deepEqual(await names(admin), [...taken.slice(-2), 'often-by-hand']);
    }));

  it('goes on after a foreign block node has fenced the leader for a while', async () => {
    const fixture = await leaderFixture();
    const [admin, observer] = [await fixture.client(), fixture.stub()];
    const value = { ...schedule, path: '/', root: 0, keep: 10 };
    await admin.ask(
      { $case: 'changeSnapshots', value: { change: { $case: 'setSchedule', value } } },
      'changeSnapshots',
    );
    await observer.observe();
    const node = { id: 'b1', address: 'b1:1', capacityBytes: 1 << 30, usedBytes: 0, virtualNodes: 1 };
    const known = followed(undefined, { identity: 'other', epoch: '', level: 2, index: 1 });
    for (let ms = 0; ms <= SCHEDULE_CHECK_MS; ms += 1_000) {
      await observer.ask({ $case: 'blockNodeReport', value: { node, known, holdsBlocks: true } }, 'error');
      await fixture.timers.advance(1_000);
    }
    assert.equal(admin.open, false);
    await fixture.timers.advance(2 * MINUTE_MS);
    assert.ok((await readHistory(fixture.replica.state)).snapshots >= 3);
  });

  it('stores a time of day, and refuses one that it could not follow', () =>
    inCluster(async (cluster, admin) => {
      const start = { minute: 150, zone: 'Europe/Berlin', weekday: 0 };
      const daily = { ...schedule, path: '/', everySeconds: 86_400, start };
      for (const wrong of [{ everySeconds: 3_600 }, { start: { ...start, zone: 'Mars/Olympus' } }]) {
        await assert.rejects(admin.snapshots.setSchedule({ ...daily, ...wrong }), { code: 'EINVAL' });
      }
      await admin.snapshots.setSchedule(daily);
      await cluster.timers.sleep(MINUTE_MS + 10_000);
      const { schedules, snapshots } = await admin.snapshots.overview();
      assert.deepEqual([schedules[0]?.start, snapshots.length], [start, 1]);
    }));

  it('is not removed under another name with the same low bytes', () =>
    inCluster(async (_, admin) => {
      await admin.snapshots.setSchedule({ ...schedule, path: '/' });
      // The low byte of U+016F is that of the letter o.
      await assert.rejects(admin.snapshots.removeSchedule('\u016fften'), { code: 'EINVAL' });
      assert.equal((await admin.snapshots.overview()).schedules.length, 1);
    }));

  it('keeps its snapshots when the directory is removed, and says that it takes no more', () =>
    inCluster(async (cluster, admin) => {
      await admin.commit([op.mkdir(ROOT_INO, 'd')]);
      await admin.snapshots.setSchedule(schedule);
      await cluster.timers.sleep(MINUTE_MS + 10_000);
      await admin.commit([op.rmdir(ROOT_INO, 'd'), op.mkdir(ROOT_INO, 'd')]);
      const before = await names(admin);
      await cluster.timers.sleep(3 * MINUTE_MS);
      assert.equal(before.length, 2);
      assert.deepEqual(await names(admin), before);
      const { server } = cluster.member(0);
      assert.match(server.scheduleAlarm() ?? '', /often takes no snapshots: the directory was removed/);
      await assert.rejects(admin.snapshots.setSchedule(schedule), { code: 'EEXIST' });
      await admin.snapshots.removeSchedule('often');
      await cluster.timers.sleep(1_000);
      assert.equal(server.scheduleAlarm(), undefined);
    }));
});

describe('a client with a path', () => {
  it('reads a file of a snapshot although it may not read the next one', async () => {
    const fixture = await leaderFixture();
    const admin = await fixture.client();
    const ino = async (...ops: Op[]) => inoOf(await admin.commit(ops));
    const home = await ino(op.mkdir(ROOT_INO, 'home'));
    const [own, next] = [await ino(op.mkfile(home, 'a')), await ino(op.mkfile(home, 'c'))];
    // The row of this file has no room for its name in /home.
    const shared = await ino(op.mkfile(ROOT_INO, 'b'));
    for (let i = 0; i < DIRECTORIES_OF_FILE_MAX; i++) {
      await ino(op.link(shared, await ino(op.mkdir(ROOT_INO, `d${i}`)), 'b'));
    }
    await ino(op.link(shared, home, 'b'));
    for (const each of [shared, next]) await ino(op.write(each, [op.inline(0, 'text')]));
    const client = await fixture.clientWith({ subtree: { ino: 0, path: '/home' } });
    const take = { name: 's', path: '/', strict: false, request: new Uint8Array(16) };
    const { snapshot } = await admin.ask(
      { $case: 'changeSnapshots', value: { change: { $case: 'take', value: take } } },
      'changeSnapshots',
    );
    const value = { ino: own, first: 0, count: 1, nextFiles: [shared, next] };
    const { read } = await client.ask(
      {
        $case: 'readAt',
        value: { name: 's', moment: snapshot!.moment, read: { $case: 'getChunks', value } },
      },
      'readAt',
    );
    assert.deepEqual(read?.$case === 'getChunks' && read.value.nextFiles.map(({ attr }) => attr?.ino), [
      next,
    ]);
    const getAttr = { $case: 'getAttr', value: { ino: own, next: { inos: value.nextFiles } } } as const;
    const { read: attrs } = await client.ask(
      { $case: 'readAt', value: { name: 's', moment: snapshot!.moment, read: getAttr } },
      'readAt',
    );
    assert.deepEqual(attrs?.$case === 'getAttr' && attrs.value.next?.attrs.map((attr) => attr.ino), [next]);
  });

  it('reads only what was in its directory, in snapshots that are younger than its key', async () => {
    const fixture = await leaderFixture();
    const admin = await fixture.client();
    const ino = async (...ops: Op[]) => {
      const { body } = await fixture.timers.resolve(admin.commit(ops));
      assert.equal(body?.$case, 'ok');
      return body.value.results.at(-1)!.ino;
    };
    const take = async (name: string) => {
      const change = {
        $case: 'take',
        value: { name, path: '/', strict: false, request: new Uint8Array(16) },
      } as const;
      await fixture.timers.advance(10);
      const { snapshot } = await admin.ask(
        { $case: 'changeSnapshots', value: { change } },
        'changeSnapshots',
      );
      await fixture.timers.advance(10);
      return snapshot!;
    };
    const home = await ino(op.mkdir(ROOT_INO, 'home'));
    const [own, movedIn] = [await ino(op.mkfile(home, 'own')), await ino(op.mkfile(ROOT_INO, 'secret'))];
    const early = await take('early');
    const client = await fixture.clientWith({ subtree: { ino: 0, path: '/home' } });
    const late = await take('late');
    await ino(op.rename(ROOT_INO, 'secret', home, 'secret'));

    const { snapshots } = await client.ask({ $case: 'listSnapshots', value: { after: '' } }, 'listSnapshots');
    assert.deepEqual(
      snapshots.map(({ name, root, path }) => [name, root, path]),
      [['late', home, '/']],
    );
    const errnoOf = async ({ name, moment }: Snapshot, wanted: number) => {
      const read = await client.call({
        $case: 'readAt',
        value: { name, moment, read: { $case: 'getAttr', value: { ino: wanted } } },
      });
      const guard = await client.call({
        $case: 'getGuard',
        value: { moment, ino: wanted, withAncestors: false },
      });
      assert.equal(guard.$case === 'error', read.$case === 'error');
      return read.$case === 'error' ? read.value.errno : 0;
    };
    assert.equal(await errnoOf(late, own), 0);
    assert.deepEqual(
      [await errnoOf(late, movedIn), await errnoOf(late, ROOT_INO), await errnoOf(early, own)],
      [ERRNO.ESTALE, ERRNO.ESTALE, ERRNO.ESTALE],
    );
    assert.deepEqual(
      fixture.audited.filter(({ action }) => action === 'snapshot.create').map(({ target }) => target),
      ['early', 'late'],
    );
  });
});

describe('beside a silent mount', () => {
  const withSilentMount = (test: (admin: MetaClient) => Promise<void>): Promise<void> =>
    inCluster(async (cluster, admin) => {
      await mountAhead(cluster);
      cluster.network.onDeliver = ({ kind, body }) => kind !== 'request' || body.$case !== 'looked';
      await test(admin);
    });

  it('a schedule is set', () =>
    withSilentMount(async ({ snapshots }) => {
      await snapshots.setSchedule({ name: 'hourly', path: '/d', everySeconds: 3600, keep: 2 });
      assert.equal((await snapshots.overview()).schedules.length, 1);
    }));

  it('a retention is set and removed', () =>
    withSilentMount(async ({ snapshots }) => {
      await snapshots.changeRetention({ path: '/d', keepSeconds: 3600, force: false });
      await snapshots.changeRetention({ path: '/d', force: true });
      assert.deepEqual((await snapshots.history()).retentions, []);
    }));
});
