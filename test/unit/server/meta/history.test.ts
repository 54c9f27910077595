import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { ERRNO } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { msOfInstant } from '../../../../src/base/instant.ts';
import type { MetaClient } from '../../../../src/client/meta/meta-client.ts';
import { listAll } from '../../../../src/client/vfs/listing.ts';
import { PAST_TABLES } from '../../../../src/core/namespace/history/keys.ts';
import { lifetimeOf } from '../../../../src/core/namespace/history/lifetime.ts';
import { listMoments, momentAt } from '../../../../src/core/namespace/history/moments.ts';
import { readHistory } from '../../../../src/core/namespace/history/read.ts';
import { TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { LEVEL_MIN } from '../../../../src/core/namespace/level.ts';
import type { Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { SWEEP_CHECK_MS } from '../../../../src/server/meta/limits.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { leaderFixture } from '../../../support/meta/meta-server-fixture.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY = 86_400;
const MIB = 2 ** 20;

/** A cluster that keeps a day, in virtual time. */
class Site {
  readonly cluster: MetaCluster;
  readonly admin: MetaClient;

  constructor(options: ConstructorParameters<typeof MetaCluster>[0]) {
    this.cluster = new MetaCluster(options);
    this.admin = this.cluster.client('admin');
  }

  static async run(test: (site: Site) => Promise<void>, level?: number, more = {}): Promise<void> {
    const site = new Site({ members: 2, ...more, ...(level && { level }) });
    const begun = level === undefined ? site.retain('/', DAY) : Promise.resolve();
    await site.cluster.timers.resolve(
      begun.then(() => test(site)),
      2 * HOUR_MS,
    );
  }

  retain(path: string, keepSeconds: number | undefined, force = false): Promise<void> {
    return this.admin.snapshots.changeRetention({ path, keepSeconds, force });
  }

  async made(...ops: Op[]): Promise<Ino> {
    return (await this.admin.commit(ops)).results.at(-1)!.ino as Ino;
  }

  /** Waits, and returns the time. */
  async later(ms: number): Promise<string> {
    await this.cluster.timers.sleep(ms);
    return new Date(msOfInstant(this.cluster.timers.wallTime())).toISOString();
  }

  async at(when: string) {
    return this.admin.snapshots.open(await this.admin.snapshots.find(when));
  }

  async text(when: string, ino: Ino): Promise<string> {
    const { chunks } = await (await this.at(when)).getChunks(ino, 0, 1);
    return chunks.flatMap((chunk) => chunk?.extents.map(({ inline }) => op.text(inline)) ?? []).join('');
  }

  /** Writes a file, and returns a time at which it has this text. */
  async saved(ino: Ino, text: string): Promise<string> {
    await this.made(op.truncate(ino, 0), op.write(ino, [op.inline(0, text)]));
    return await this.later(2_000);
  }

  totals() {
    return readHistory(this.cluster.machine.store);
  }
}

describe('history', () => {
  it('has each state that lasted, also through a new leader', () =>
    Site.run(async (site) => {
      const file = await site.made(op.mkfile(ROOT_INO, 'f'));
      const first = await site.saved(file, 'one');
      await site.made(op.write(file, [op.inline(0, 'two')]));
      site.cluster.elect(1);
      const second = await site.later(2_000);
      await site.saved(file, 'three');
      const texts = [first, second, '-0s', '-3s'].map((when) => site.text(when, file));
      assert.deepEqual(await Promise.all(texts), ['one', 'two', 'three', 'two']);
    }));

  it('makes one moment a second under load, and none without changes', () =>
    Site.run(async (site) => {
      const file = await site.made(op.mkfile(ROOT_INO, 'f'));
      for (let i = 0; i < 200; i++) await Promise.all([site.made(op.truncate(file, i)), site.later(50)]);
      await site.later(MINUTE_MS);
      const { moments } = await site.totals();
      assert.ok(moments >= 10 && moments <= 12, `${moments}`);
    }));

  it('tells the caller of a sweep which part of the rows it has read', () =>
    Site.run(async (site) => {
      const file = await site.made(op.mkfile(ROOT_INO, 'f'));
      for (const text of ['one', 'two', 'three']) await site.saved(file, text);
      const parts: number[] = [];
      await site.cluster.leader!.server.sweepPast(undefined, (part) => parts.push(part));
      assert.ok(parts[0]! > 0 && parts[0]! < 1 && parts.at(-1) === 1, parts.join());
    }));

  it('says why a time is not there', () =>
    Site.run(async (site) => {
      for (const [when, message] of [
        ['-1h', /not kept; history begins at/],
        ['2999-01-01', /has not come/],
        ['@99999', /no such moment/],
        ['-1x', /a time is written like/],
      ] as const) {
        await assert.rejects(site.at(when), { code: 'ENOENT', message });
      }
    }));

  it('needs force for a shorter time, and changes nothing without it', () =>
    Site.run(async (site) => {
      await site.made(op.mkdir(await site.made(op.mkdir(ROOT_INO, 'long')), 'below'));
      await site.retain('/long', 7 * DAY);
      const before = await site.admin.snapshots.history();
      for (const [path, seconds, code] of [
        ['/', 3_600, 'EBUSY'],
        ['/long/below', DAY, 'EBUSY'],
        ['/long', undefined, 'EBUSY'],
        ['/long/below', undefined, 'ENOENT'],
        ['/none', DAY, 'ENOENT'],
      ] as const) {
        await assert.rejects(site.retain(path, seconds), { code });
      }
      assert.deepEqual((await site.admin.snapshots.history()).retentions, before.retentions);
    }));

  it('keeps the past of a removed directory for its own time, until that is unset', () =>
    Site.run(async (site) => {
      await site.retain('/', 60, true);
      const directory = await site.made(op.mkdir(ROOT_INO, 'long'));
      await site.retain('/long', DAY);
      const [kept, other] = [
        await site.made(op.mkfile(directory, 'f')),
        await site.made(op.mkfile(ROOT_INO, 'f')),
      ];
      await site.saved(other, 'short');
      const time = await site.saved(kept, 'long');
      await site.made(op.unlink(directory, 'f'), op.rmdir(ROOT_INO, 'long'), op.unlink(ROOT_INO, 'f'));
      await site.later(4 * MINUTE_MS);
      assert.equal(await site.text(time, kept), 'long');
      const past = await site.at(time);
      await assert.rejects(past.lookup(ROOT_INO, op.bytes('f')), { code: 'ENODATA' });
      await assert.rejects(listAll(past, ROOT_INO, { limit: 10 }).next(), { code: 'ENODATA' });
      await site.retain('/long', undefined, true);
      await site.later(2 * SWEEP_CHECK_MS);
      assert.equal((await site.totals()).pastRows, 0);
      await assert.rejects(listAll(past, directory, { limit: 10 }).next(), { code: 'ENODATA' });
    }));

  it('takes under 10 MiB for an hour of appends, and has the whole minutes', () =>
    Site.run(async (site) => {
      const log = await site.made(op.mkfile(ROOT_INO, 'log'));
      const sizes = new Map<number, number>();
      for (let second = 0, size = 0; second < 3_600; second += 3) {
        // A mount moves the tail of a file to a block at 64 KiB.
        const half = new Uint8Array(1 + ((second * 7_919) % 32_768));
        const tail = [op.inline(0, half), op.inline(32_768, half)];
        await site.made(op.truncate(log, 0), op.write(log, tail), op.truncate(log, 65_536 + ++size));
        // The answer has taken a millisecond.
        sizes.set(Math.ceil((msOfInstant(site.cluster.timers.wallTime()) - 1) / MINUTE_MS), 65_536 + size);
        await site.later(3_000);
      }
      const rows = PAST_TABLES.flatMap((table) => site.cluster.machine.store.scanSync(tableRange(table)));
      assert.ok(rows.reduce((sum, [key, value]) => sum + key.length + value.length, 0) < 10 * MIB);
      for (const [minute, size] of [...sizes].slice(0, -1)) {
        const past = await site.at(new Date(minute * MINUTE_MS).toISOString());
        assert.equal((await past.getattr(log)).size, size);
      }
    }));

  it('gives a version whole or not at all, whenever the sweeper comes between the reads', async () => {
    for (let position = 0, isAfterRead = false; !isAfterRead; position++) {
      await Site.run(async (site) => {
        const file = await site.made(op.mkfile(ROOT_INO, 'f'));
        const past = await site.at(await site.saved(file, 'old'));
        await site.saved(file, 'new');
        const { machine } = site.cluster;
        const rows = PAST_TABLES.flatMap((table) => machine.store.scanSync(tableRange(table)))
          .map(([key, value]) => ({ key, ...lifetimeOf(key, value) }))
          .filter(({ ino }) => ino === file);
        const { state } = site.cluster.member(0).replica;
        const scan = state.scan.bind(state);
        let scans = 0;
        state.scan = (range) => {
          const isPast = range.gte[0] === TABLE.pastInode || range.gte[0] === TABLE.pastChunk;
          if (isPast && scans++ === position) machine.apply({ body: { $case: 'forget', value: { rows } } });
          return scan(range);
        };
        const found = await past.nextChunk(file, 0).then(
          (index) => index,
          ({ code }: { code: string }) => code,
        );
        isAfterRead = scans <= position;
        assert.equal(found, isAfterRead ? 0 : 'ESTALE');
      });
    }
  });

  it('is checked by meta check', () =>
    Site.run(async (site) => {
      const file = await site.made(op.mkfile(ROOT_INO, 'f'));
      await site.made(op.write(file, [op.block(0, 10, 1, 0, 10)]));
      await site.later(2_000);
      await site.admin.commit([op.truncate(file, 0)]);
      const { store } = site.cluster.machine;
      const found = async () => (await namespaceFindings(store)).findings.map(({ check }) => check);
      assert.deepEqual(await found(), []);
      for (const [table, check] of [
        [TABLE.pastChunk, 'snapshot'],
        [TABLE.hold, 'block-holds'],
        [TABLE.moment, 'counters'],
        [TABLE.retentions, 'counters'],
      ] as const) {
        const [key, value] = store.scanSync(tableRange(table))[0]!;
        store.writeSync([{ type: 'del', key }]);
        assert.ok((await found()).includes(check), `table ${table}`);
        store.writeSync([{ type: 'put', key, value }]);
      }
    }));

  it('is off until its operator asks', () =>
    Site.run(async (site) => {
      await site.made(op.mkfile(ROOT_INO, 'f'));
      await assert.rejects(site.at('-0s'), { code: 'ENOENT', message: /keeps no history/ });
      assert.equal((await site.admin.snapshots.pastOf(ROOT_INO)).kept, undefined);
      assert.equal(site.cluster.machine.store.scanSync(tableRange(TABLE.history)).length, 0);
    }, LEVEL_MIN));

  it('shows a client with a path no moment from before its key', async () => {
    const fixture = await leaderFixture();
    const admin = await fixture.client();
    await fixture.timers.resolve(admin.commit([op.mkdir(ROOT_INO, 'home')]));
    const change = { $case: 'retention', value: { path: '/', keepSeconds: DAY, force: false } } as const;
    await admin.ask({ $case: 'changeSnapshots', value: { change } }, 'changeSnapshots');
    await fixture.timers.advance(10_000);
    const client = await fixture.clientWith({ subtree: { ino: 0, path: '/home' } });
    await fixture.timers.advance(2_000);
    const find = (name: string) => client.call({ $case: 'listSnapshots', value: { after: '', name } });
    const [early, late] = [await find('-5s'), await find('-1s')];
    assert.equal(early.$case === 'error' && early.value.errno, ERRNO.ENOENT);
    assert.ok(late.$case === 'listSnapshots' && late.value.history === undefined);
    assert.notEqual(late.value.snapshots[0]?.root ?? ROOT_INO, ROOT_INO);
  });
});

describe('history, when space is short,', () => {
  /** Six files of 1 MiB are deleted, one each quarter of an hour. A snapshot has the first one. */
  async function deleteSlowly(site: Site): Promise<string[]> {
    const times: string[] = [];
    for (let i = 0; i < 6; i++) {
      const file = await site.made(op.mkfile(ROOT_INO, 'f'));
      await site.made(op.write(file, [op.block(0, MIB, i, 0, MIB)]));
      times.push(await site.later(2_000));
      if (i === 0) await site.admin.snapshots.take('s', '/', false);
      await site.made(op.unlink(ROOT_INO, 'f'));
      await site.later(i < 5 ? HOUR_MS / 4 : MINUTE_MS);
    }
    return times;
  }

  it('gives way from its oldest end, only as far as it helps, and keeps snapshots', () =>
    Site.run(async (site) => {
      const times = await deleteSlowly(site);
      const details = { refusedPuts: 0 };
      const node = site.cluster.addBlockNode(details);
      const kept = async (capacityMiB: number, leftMiB: number, writtenMiB = 0) => {
        node.usedBytes += writtenMiB * MIB;
        Object.assign(node, { capacityBytes: capacityMiB * MIB, availableBytes: leftMiB * MIB });
        await site.later(MINUTE_MS / 2);
        return await countKept(site, times);
      };
      assert.equal(await kept(100, 0), 6, 'no write needs the space');
      assert.equal(await kept(100, 8, 0.25), 6, 'the writes fit for a long time');
      assert.equal(await kept(100_000, 100, 10), 6, 'it is too small to matter');
      assert.equal(await kept(50, 15), 6, 'enough is left');
      assert.equal((await site.admin.snapshots.history()).hasGivenWay, false);
      assert.equal(await kept(50, 8.5), 3, 'what is being freed counts as free');
      assert.equal(await kept(50, 5.5), 1, 'the last minutes stay');
      await site.later(5 * MINUTE_MS);
      assert.equal(await kept(100, 3.5), 1, 'the writes have ended');
      details.refusedPuts++;
      assert.equal(await kept(100, 3.5), 0);
      const { hasGivenWay, heldBytes } = await site.admin.snapshots.history();
      assert.deepEqual([hasGivenWay, heldBytes], [true, MIB]);
      assert.notEqual(await (await site.at('s')).lookup(ROOT_INO, op.bytes('f')), undefined);
    }));

  const countKept = async (site: Site, times: string[]) =>
    (await Promise.allSettled(times.map((time) => site.at(time)))).filter(
      ({ status }) => status === 'fulfilled',
    ).length;

  it('also frees what other files have taken of the reserve, or nothing if it has too little', () =>
    Site.run(async (site) => {
      const times = await deleteSlowly(site);
      const details = { refusedPuts: 0, lackingBytes: 2 * MIB };
      Object.assign(site.cluster.addBlockNode(details), { capacityBytes: 10 * MIB, availableBytes: 0 });
      await site.later(MINUTE_MS);
      assert.equal(await countKept(site, times), 6, 'no write needs the space');
      Object.assign(details, { refusedPuts: 1, lackingBytes: 50 * MIB });
      await site.later(MINUTE_MS / 2);
      assert.equal(await countKept(site, times), 6, 'all of history would not help');
      details.lackingBytes = 2 * MIB;
      await site.later(MINUTE_MS / 2);
      assert.equal(await countKept(site, times), 2);
    }));

  it('counts garbage as free until its node has freed it, and no longer', () => {
    const garbage = { graceMs: MINUTE_MS, deleteCopies: async () => undefined };
    const ring = () => ({ blocks: new MemoryBlockService(), garbage });
    const test = async (site: Site) => {
      const times = await deleteSlowly(site);
      const details = { refusedPuts: 0 };
      const node = site.cluster.addBlockNode(details);
      Object.assign(node, { capacityBytes: 10 * MIB, usedBytes: 10 * MIB, availableBytes: 0 });
      await site.later(5_000);
      details.refusedPuts++;
      await site.later(25_000);
      assert.equal(await countKept(site, times), 4);
      // Other files take the freed space.
      node.usedBytes -= MIB;
      await site.later(6_000);
      assert.equal(await countKept(site, times), 3);
    };
    return Site.run(test, undefined, { ring });
  });

  it('keeps a removal whose rows exceed the room of the metadata, until a write needs that', () =>
    Site.run(async (site) => {
      const file = await site.made(op.mkfile(ROOT_INO, 'f'));
      const text = 'x'.repeat(30_000);
      const time = await site.saved(file, text);
      site.cluster.member(0).replica.room = 20_000;
      await site.made(op.unlink(ROOT_INO, 'f'));
      await site.later(3 * MINUTE_MS);
      assert.equal(await site.text(time, file), text);
      await site.made(op.mkfile(ROOT_INO, 'g'));
      await site.later(MINUTE_MS);
      await assert.rejects(site.at(time), { code: 'ENOENT' });
    }));

  it('ends while the metadata has no room, and begins again by itself', () =>
    Site.run(async (site) => {
      await site.saved(await site.made(op.mkfile(ROOT_INO, 'f')), 'text');
      await site.made(op.mkfile(ROOT_INO, 'g'));
      const { replica } = site.cluster.member(0);
      const { room } = replica;
      replica.room = 0;
      await site.later(10_000);
      await site.made(op.unlink(ROOT_INO, 'f'));
      await site.later(10_000);
      const { moments, pastRows } = await site.totals();
      assert.deepEqual([moments, pastRows], [0, 0]);
      replica.room = room;
      const past = await site.at(await site.later(3_000));
      assert.equal((await past.readdir(ROOT_INO, EMPTY_BYTES, 10, false)).entries.length, 1);
    }));

  it('begins again if the room comes back while the moments are dropped', () =>
    Site.run(async (site) => {
      const file = await site.made(op.mkfile(ROOT_INO, 'f'));
      await site.saved(file, 'old');
      await site.saved(file, 'text');
      const { replica } = site.cluster.member(0);
      const { room } = replica;
      replica.onApplied(() => {
        if (replica.proposed.at(-1)?.body?.$case === 'dropMoments') replica.room = room;
      });
      replica.room = 0;
      const time = await site.later(10_000);
      assert.equal(replica.room, room);
      await site.made(op.unlink(ROOT_INO, 'f'));
      assert.equal(await site.text(time, file), 'text');
    }));
});

describe('the time of a moment', () => {
  function ticks(...seconds: number[]) {
    const { machine } = new NamespaceFixture();
    machine.apply({
      body: { $case: 'setRetention', value: { root: ROOT_INO, path: '/', keepSeconds: DAY } },
    });
    const tick = (sec: number, quietSec = 0, quietIndex = 0): number => {
      const value = {
        time: { sec, nsec: 0 },
        elapsedMs: 0,
        quietSince: { sec: quietSec, nsec: 0 },
        quietIndex,
      };
      return machine.apply({ body: { $case: 'tick', value } }).value;
    };
    const indexes = seconds.map((sec) => tick(sec));
    const times = async () => (await listMoments(machine.store, { limit: 9 })).map(({ time }) => time?.sec);
    return {
      tick,
      indexes,
      times,
      at: async (sec: number) => (await momentAt(machine.store, { sec, nsec: 0 }))?.index,
    };
  }

  it('is that of the last change, unless another entry has come between', async () => {
    const { tick, indexes, times } = ticks(100);
    tick(300, 250, tick(200, 150, indexes[0]) - 1);
    assert.deepEqual(await times(), [100, 150, 300]);
  });

  it('does not go back with a clock that is a little slow', async () => {
    assert.deepEqual(await ticks(100, 90, 110).times(), [100, 100, 110]);
  });

  it('recovers from a clock that was far ahead, and names no earlier moment then', async () => {
    const { indexes, at } = ticks(100, 9_000_000, 200, 300);
    assert.deepEqual([await at(150), await at(250), await at(300)], [undefined, indexes[2], indexes[3]]);
  });
});
