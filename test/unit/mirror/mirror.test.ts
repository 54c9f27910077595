import assert from 'node:assert/strict';
import { describe, it, mock } from 'node:test';
import { mirrorLines, mirrorReport, mirrorRisks } from '../../../src/admin/health/mirror-report.ts';
import { fromHex } from '../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { RateLimiter } from '../../../src/base/rate-limiter.ts';
import { xattrDifferences } from '../../../src/client/tree/differences.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { inodeKey } from '../../../src/core/namespace/keys.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import {
  DIRECTORIES_OF_FILE_MAX,
  EXTENTS_PER_CHUNK_MAX,
  LINK_COUNT_MAX,
} from '../../../src/core/namespace/limits.ts';
import { readMirror, SHOWN_SNAPSHOT } from '../../../src/core/namespace/mirror/row.ts';
import { readCluster } from '../../../src/core/namespace/read.ts';
import { ATTR } from '../../../src/core/namespace/rows.ts';
import { mirrorMetrics } from '../../../src/daemon/server/mirror-metrics.ts';
import type { Command, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { Mirror } from '../../../src/mirror/mirror.ts';
import { relationOf, type Side, sideOf } from '../../../src/mirror/pairing.ts';
import { begin, promote } from '../../../src/mirror/standby.ts';
import { verify } from '../../../src/mirror/verify.ts';
import { storedContent } from '../../../src/protocols/s3/objects/content.ts';
import { RESTORE_INDEX_GAP } from '../../../src/server/meta/limits.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { SimSite } from '../../sim/mirror/sim-site.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import * as op from '../../support/namespace/namespace-ops.ts';
import type { Release } from '../../support/releases/fixtures.ts';
import { releasedRows } from '../../support/releases/tier-files.ts';

const DAY_MS = 86_400_000;

class Pair {
  readonly timers = new VirtualTimers();
  readonly random = seededRandom(1);
  readonly one = this.site('one');
  readonly two = this.site('two');
  readonly source = this.one.connect();
  readonly target = this.two.connect();
  readonly user = this.one.cluster.client('user');
  readonly c = { bandwidth: new RateLimiter(this.timers), random: this.random, signal: undefined };
  readonly mirror = this.mirrorOf();

  static test(work: (pair: Pair) => Promise<void>): () => Promise<void> {
    return async () => {
      const pair = new Pair();
      const run = async () => {
        for (const { meta } of [pair.source, pair.target]) {
          await meta.snapshots.changeRetention({ path: '/', keepSeconds: 86_400, force: false });
        }
        await pair.mirror.pair();
        await work(pair);
      };
      pair.timers.skipTurns();
      await pair.timers.resolve(run(), DAY_MS);
    };
  }

  site(name: string, level?: number): SimSite {
    return new SimSite(name, this.timers, this.random, level);
  }

  mirrorOf(more: Partial<ConstructorParameters<typeof Mirror>[0]> = {}): Mirror {
    return new Mirror({ ...this.c, source: this.source, target: this.target, everySeconds: 10, ...more });
  }

  async commit(...ops: Op[]): Promise<Ino> {
    return (await this.user.commit(ops, { uploadedAt: this.user.seenIndex() })).results.at(-1)!.ino as Ino;
  }

  async file(name: string, bytes: number, parent: number = ROOT_INO): Promise<Ino> {
    const ino = await this.commit(op.mkfile(parent, name));
    const blockId = fromHex(await this.source.blocks.put(this.random.bytes(bytes)));
    await this.commit(op.write(ino, [{ ...op.inline(0, ''), length: bytes, blockId, blockLength: bytes }]));
    return ino;
  }

  /** After a pause, so that history has a moment. */
  async round(full = false) {
    await this.timers.sleep(2_000);
    return await this.mirror.round({ full });
  }

  async expectEqual(): Promise<void> {
    assert.equal(await this.two.treeOfRows(), await this.one.treeOfRows());
  }

  propose({ cluster }: SimSite, body: NonNullable<Command['body']>) {
    return proposeCommand(cluster.leader!.replica, body);
  }

  /** Changes the standby behind the back of the mirror. */
  async tamper(...ops: Op[]): Promise<void> {
    const side = await sideOf(this.target, undefined);
    await begin(side, { takesOver: true, promoting: false }, undefined);
    await this.target.meta.commit(ops);
    await this.target.meta.mirror.change({
      $case: 'finish',
      value: { source: side.state.row.source, promotes: false },
    });
  }
}

describe('a delta', () => {
  it(
    'keeps the ETag of an S3 object, until its content changes',
    Pair.test(async (p) => {
      const [ino, etag] = [await p.file('object', 10), 'a'.repeat(32)];
      await p.commit(op.truncate(ino, 9), op.truncate(ino, 8));
      const { dataVersion: version } = await p.user.getattr(ino);
      await p.commit(op.setXattr(ino, 'user.s3.content', op.bytes(JSON.stringify({ etag, version, ino }))));
      for (const expected of [{ etag }, { changed: true }]) {
        await p.round();
        const [source, target] = [
          { tree: p.user, attr: await p.user.getattr(ino) },
          { tree: p.target.meta, attr: await p.target.meta.getattr(ino) },
        ];
        assert.deepEqual(await storedContent(target.tree, target.attr), expected);
        assert.deepEqual(await xattrDifferences(source, target), []);
        await p.commit(op.write(ino, [op.inline(0, 'new')]));
      }
    }),
  );

  it(
    'reads only the directories above a change, and nothing of a tree that was moved',
    Pair.test(async (p) => {
      const top = await p.commit(op.mkdir(ROOT_INO, 'top'));
      for (let i = 0; i < 20; i++) await p.file('f', 10, await p.commit(op.mkdir(top, `d${i}`)));
      assert.equal((await p.round()).blocks, 20);
      await p.commit(op.rename(ROOT_INO, 'top', ROOT_INO, 'moved'));
      const reads = p.one.cluster.count('readAt');
      assert.equal((await p.round()).bytes, 0);
      assert.ok(reads() < 15, `${reads()} reads`);
      await p.expectEqual();
    }),
  );

  it(
    'copes with directories of several pages',
    Pair.test(async (p) => {
      const names = Array.from({ length: 600 }, (_, i) => `n${i}`);
      for (const name of names) await p.commit((name.endsWith('0') ? op.mkdir : op.mkfile)(ROOT_INO, name));
      await p.round();
      for (const [i, name] of names.entries()) {
        if (i % 3 === 0) await p.commit(op.rename(ROOT_INO, name, ROOT_INO, `${'az'[i % 2]}${name}`));
        if (i % 3 === 1) await p.commit((name.endsWith('0') ? op.rmdir : op.unlink)(ROOT_INO, name));
      }
      await p.round();
      await p.expectEqual();
    }),
  );

  it(
    'deletes and moves more directories than the root has room for',
    Pair.test(async (p) => {
      // As if the root had nearly all subdirectories that it may have.
      for (const { view, store } of [p.one.cluster.machine, p.two.cluster.machine]) {
        const root = ATTR.decode(store.getSync(inodeKey(ROOT_INO))!);
        view.write(inodeKey(ROOT_INO), ATTR, { ...root, nlink: LINK_COUNT_MAX - 5 });
        store.writeSync(view.takeWrites());
      }
      const [a, b] = [await p.commit(op.mkdir(ROOT_INO, 'a')), await p.commit(op.mkdir(ROOT_INO, 'b'))];
      const names = Array.from({ length: 10 }, (_, i) => `d${i}`);
      await p.commit(...names.map((name) => op.mkdir(a, name)));
      await p.round();
      for (const [i, name] of names.entries()) {
        await p.commit(i % 2 === 0 ? op.rmdir(a, name) : op.rename(a, name, b, name));
      }
      await p.round();
      await p.expectEqual();
    }),
  );

  it(
    'keeps to its bandwidth, and sends equal content once',
    Pair.test(async (p) => {
      const ino = await p.file('f', 50_000);
      await p.commit(op.copyRange(ino, 0, await p.commit(op.mkfile(ROOT_INO, 'g')), 0, 50_000));
      const startMs = p.timers.nowMs();
      const { bytes } = await p.mirrorOf({ bandwidth: new RateLimiter(p.timers, 1_000) }).round();
      assert.deepEqual([bytes, Math.floor((p.timers.nowMs() - startMs) / 1000)], [50_000, 50]);
    }),
  );

  it(
    'does not end with a block that is damaged, or has another length than its file says',
    Pair.test(async (p) => {
      await p.file('f', 10);
      const blocks = { ...p.source.blocks, getStored: async () => hashBlock(new Uint8Array(9)) };
      await assert.rejects(p.mirrorOf({ source: { ...p.source, blocks } }).round(), /another length/);
      assert.equal(await p.two.cluster.client('reader').lookup(ROOT_INO, op.bytes('f')), undefined);
      await p.round();
      await p.expectEqual();
    }),
  );

  it(
    'reads only the directories above a change, long after history has lost the last one',
    Pair.test(async (p) => {
      const [busy, quiet] = [
        await p.commit(op.mkdir(ROOT_INO, 'busy')),
        await p.commit(op.mkdir(ROOT_INO, 'quiet')),
      ];
      const ino = await p.file('f', 10, await p.commit(op.mkdir(busy, 'below')));
      await p.file('f', 10, quiet);
      await p.round();
      await p.commit(op.write(ino, [op.inline(0, 'new')]));
      await p.source.meta.snapshots.changeRetention({ path: '/', keepSeconds: 60, force: true });
      await p.timers.sleep(120_000);
      await p.file('g', 10);
      await p.timers.sleep(120_000);
      const listings = mock.method(p.target.meta, 'readdir');
      assert.equal((await p.round()).comparedAll, false);
      const listed = listings.mock.calls.map(({ arguments: [directory] }) => directory);
      assert.deepEqual([listed.includes(busy), listed.includes(quiet)], [true, false]);
      await p.expectEqual();
    }),
  );

  it(
    'compares all files if neither history nor the marks reach back to the last one',
    Pair.test(async (p) => {
      const ino = await p.file('f', 10);
      for (let at = 0; at < DIRECTORIES_OF_FILE_MAX; at++) {
        await p.commit(op.link(ino, await p.commit(op.mkdir(ROOT_INO, `${at}`)), 'f'));
      }
      await p.round();
      await p.commit(op.write(ino, [op.inline(0, 'new')]));
      await p.source.meta.snapshots.changeRetention({ path: '/', keepSeconds: 60, force: true });
      await p.timers.sleep(120_000);
      await p.file('g', 10);
      await p.timers.sleep(120_000);
      assert.equal((await p.round()).comparedAll, true);
      await p.expectEqual();
    }),
  );
});

describe('a standby', () => {
  it(
    'is refused if it is the source itself, or follows another one',
    Pair.test(async (p) => {
      const three = p.site('three').connect();
      await assert.rejects(p.mirrorOf({ target: p.source }).pair(), /are one cluster/);
      await assert.rejects(p.mirrorOf({ source: three }).pair(), /standby of another cluster: one/);
      await assert.rejects(p.mirrorOf({ source: p.target, target: p.source }).pair(), /and not its source/);
      await assert.rejects(p.mirrorOf({ target: three }).rejoin(false), /three is no standby/);
    }),
  );

  it(
    'takes no inode number from a client that is not its writer, and none that is invalid',
    Pair.test(async (p) => {
      const imported = (ino: number) =>
        op.makeNode(ROOT_INO, 'x', op.REG, { ino, imported: { sec: 0, nsec: 0 } });
      await assert.rejects(p.commit(imported(77)), /not a reserved inode number/);
      await assert.rejects(p.target.meta.commit([imported(77)]), { code: 'EROFS' });
      for (const ino of [0, 1, 2 ** 52]) await assert.rejects(p.tamper(imported(ino)), /not an inode number/);
    }),
  );

  it(
    'refuses a delta once new inodes would get unreadable versions, and can still be promoted',
    Pair.test(async (p) => {
      const { machine } = p.two.cluster;
      machine.skipIndexes(7 * RESTORE_INDEX_GAP);
      await p.file('f', 10);
      await p.round();
      await p.expectEqual();
      const tree = await p.two.treeOfRows();
      machine.skipIndexes(RESTORE_INDEX_GAP);
      await p.file('g', 10);
      const outcome = await p.round().catch((error: unknown) => error);
      assert.equal(await p.two.treeOfRows(), tree);
      assert.match(String(outcome), /start a new standby/);
      await promote(p.c, p.target, true);
      await p.target.meta.commit([op.mkfile(ROOT_INO, 'own')]);
    }),
  );

  it(
    'imports no inode with an unreadable version during a promotion',
    Pair.test(async (p) => {
      p.two.cluster.machine.skipIndexes(8 * RESTORE_INDEX_GAP);
      await begin(await sideOf(p.target, undefined), { takesOver: true, promoting: true }, undefined);
      const imported = op.makeNode(ROOT_INO, 'x', op.REG, { ino: 77, imported: { sec: 0, nsec: 0 } });
      await assert.rejects(p.target.meta.commit([imported]), /start a new standby/);
    }),
  );

  it(
    'keeps the snapshot that it shows, and takes others only between deltas',
    Pair.test(async (p) => {
      const { snapshots } = p.two.cluster.client('operator');
      await assert.rejects(snapshots.delete(await snapshots.find(SHOWN_SNAPSHOT)), { code: 'EBUSY' });
      await p.file('f', 5_000);
      const round = p.mirrorOf({ bandwidth: new RateLimiter(p.timers, 1_000) }).round();
      await p.timers.sleep(2_000);
      const [{ moment }] = await Promise.all([snapshots.take('s', '/', false), round]);
      assert.equal(await p.two.treeOfRows(moment), await p.one.treeOfRows());
      assert.deepEqual(
        (await snapshots.list()).map(({ name }) => name),
        ['s'],
      );
    }),
  );

  it(
    'does not follow a recovered source back in time, unless it is told to',
    Pair.test(async (p) => {
      await p.file('f', 10);
      await p.round();
      await p.propose(p.one, { $case: 'beginEpoch', value: { id: 'later', nextIno: 0 } });
      const mirror = p.mirrorOf({ source: p.one.connect('again') });
      await assert.rejects(mirror.round(), /was recovered from an earlier state/);
      assert.match((await mirror.rejoin(false))!, /^unsent-\d{8}T\d{6}Z$/);
      assert.equal((await mirror.round()).blocks, 0);
    }),
  );

  it(
    'is promoted only with force while its source is alive, or before its first moment',
    Pair.test(async (p) => {
      await assert.rejects(promote(p.c, p.target, false), /no whole moment has arrived/);
      const ino = await p.file('f', 10);
      await p.round();
      await assert.rejects(promote(p.c, p.target, false), /was alive/);
      await p.timers.sleep(20_000);
      await promote(p.c, p.target, false);
      const { results } = await p.target.meta.commit([op.mkfile(ROOT_INO, 'g')]);
      assert.ok(results[0]!.ino > ino + 2 ** 20);
    }),
  );

  it(
    'shows a client again what that had deleted, after the way back',
    Pair.test(async (p) => {
      const inos = [await p.commit(op.mkdir(ROOT_INO, 'd')), await p.file('f', 10)];
      await p.round();
      await promote(p.c, p.target, true);
      await p.commit(op.rmdir(ROOT_INO, 'd'), op.unlink(ROOT_INO, 'f'));
      await p.timers.sleep(5_000);
      const back = p.mirrorOf({ source: p.target, target: p.source });
      await back.rejoin(false);
      await back.round();
      assert.deepEqual(await Promise.all(inos.map(async (ino) => (await p.user.getattr(ino)).nlink)), [2, 1]);
    }),
  );

  it(
    'is not switched to while a mount of the source does not answer',
    Pair.test(async (p) => {
      const mount = await p.one.cluster.leased('mount', { worksAhead: true });
      const directory = (await mount.commit([op.mkdir(ROOT_INO, 'd')])).results[0]!.ino;
      for (let i = 0; mount.stats().changesAhead === 0; i++) {
        await mount.commit([op.mkfile(directory, `f${i}`)]);
      }
      const other = p.two.connect('other');
      // With a second writer, the switch begins with the freeze.
      await begin(await sideOf(other, undefined), { takesOver: true, promoting: false }, undefined);
      p.one.cluster.network.partition(
        ['mount'],
        p.one.cluster.members.map(({ address }) => address),
      );
      await mount.commit([op.mkfile(directory, 'unsent')]);
      const source = p.one.connect('patient', 60_000);
      await assert.rejects(p.mirrorOf({ source }).switch(false), /have not sent their changes: mount/);
      assert.equal((await p.one.row()).role, 0);
    }),
  );
});

describe('mirror verify', () => {
  it(
    'finds what the journal does not tell, and a full delta mends it',
    Pair.test(async (p) => {
      const [a, b, c] = [await p.file('a', 10), await p.file('b', 10), await p.file('c', 10)];
      const directory = await p.commit(op.mkdir(ROOT_INO, 'd'));
      await p.file('e', 10, directory);
      await p.round();
      const { mtimeSec: sec, mtimeNsec: nsec } = await p.user.getattr(a);
      await p.tamper(
        op.write(a, [op.inline(0, 'x')], { mtime: { sec, nsec } }),
        op.setXattr(b, 'user.x', op.bytes('1')),
        op.unlink(directory, 'e'),
      );
      await p.commit(op.truncate(c, 0));
      const { findings, changed } = await verify(p.source, p.target, undefined);
      assert.deepEqual(
        [changed, ...findings.map(({ path, problem }) => `${op.text(path)} ${problem}`).sort()],
        [1, '/a content', '/b xattrs', '/d attributes', '/d/e missing'],
      );
      await p.round(true);
      await p.expectEqual();
    }),
  );
});

describe('the status of a mirror', () => {
  it(
    'warns on both sides of a link that is down for a day',
    Pair.test(async (p) => {
      await p.round();
      for (const [{ cluster }, line] of [
        [p.one, 'the standby two is'],
        [p.two, 'a read-only standby of one,'],
      ] as const) {
        const status = (await cluster.leader!.server.mirror())!;
        assert.deepEqual(mirrorLines(mirrorReport(status)), [`mirror: ${line} 0 s behind`]);
        assert.deepEqual(mirrorRisks(mirrorReport(status)), []);
        const later = { ...status, nowMs: status.nowMs + DAY_MS };
        assert.match(mirrorRisks(mirrorReport(later))[0]!.what, /is 24 hours behind/);
        assert.match(JSON.stringify(mirrorMetrics(later)), /ringfs_mirror_lag_seconds.*?"value":86400/);
      }
    }),
  );
});

describe('a source from an older disk', () => {
  for (const rounds of [0, 1]) {
    it(
      `is refused however far its log grows, with an image after ${rounds} deltas`,
      Pair.test(async (p) => {
        if (rounds > 0) await p.round();
        const [note] = (await p.one.row()).standbys;
        await p.file('later', 10);
        await p.round();
        // The source gets the notes of the image back. Its log is past the standby's moment
        // already.
        const change =
          note === undefined
            ? ({ $case: 'forgetStandby', value: 'two' } as const)
            : ({ $case: 'noteStandby', value: note } as const);
        await p.propose(p.one, {
          $case: 'changeMirror',
          value: { change, session: 0, timeMs: 0, nextIno: 0 },
        });
        for (const attempt of [
          () => p.mirror.pair(),
          () => p.round(true),
          () => p.mirror.switch(true),
          () => p.mirror.plan('switch'),
          () => verify(p.source, p.target, undefined),
          () => p.round(),
        ]) {
          await assert.rejects(attempt, /its disks were set back/);
        }
        const row = await p.two.row();
        assert.equal(await p.mirror.plan('rejoin'), true);
        await promote(p.c, p.target, true, true);
        assert.deepEqual(await p.two.row(), row, 'a dry run changes nothing');
        await p.mirror.rejoin(false);
        await p.round();
        await p.expectEqual();
      }),
    );
  }

  it('is told from the right one by the rows of RingFS 0.2.0 too', async () => {
    const stateOf = async (of: 'source' | 'standby') => {
      const { store } = await releasedRows('a24003d2', of);
      return { row: await readMirror(store), identity: (await readCluster(store))!.identity! };
    };
    const [source, standby] = [await stateOf('source'), await stateOf('standby')];
    await Pair.test(async (p) => {
      const side = await sideOf(p.source, undefined);
      const as = (state: typeof source): Side => ({ ...side, state: { ...side.state, ...state } });
      assert.equal(relationOf(as(source), as(standby)), 'standby');
      source.row.standbys[0]!.timeMs -= 10_000;
      assert.equal(relationOf(as(source), as(standby)), 'set-back');
    })();
  });

  it(
    'is not suspected in a pair of RingFS 0.3.0 or 0.4.0',
    Pair.test(async (p) => {
      const side = await sideOf(p.source, undefined);
      const released = async (release: Release, of: 'source' | 'standby'): Promise<Side> => {
        const { store } = await releasedRows(release, of);
        const { identity } = (await readCluster(store))!;
        return { ...side, state: { ...side.state, row: await readMirror(store), identity: identity! } };
      };
      for (const release of ['1140d1bb', '9e3f7e73'] as const) {
        assert.equal(
          relationOf(await released(release, 'source'), await released(release, 'standby')),
          'standby',
        );
      }
    }),
  );
});

describe('a block that the source has lost', () => {
  for (const end of ['comes back', 'loses its file']) {
    it(
      `stops no other file, and is named by each delta until it ${end}`,
      Pair.test(async (p) => {
        const directory = await p.commit(op.mkdir(ROOT_INO, 'd'));
        await p.file('broken', 10, directory);
        const [lost] = p.one.ring.blocks;
        p.one.ring.blocks.clear();
        await p.file('sound', 10);
        for (const sent of [1, 0]) {
          const { damaged, blocks } = await p.round();
          assert.deepEqual([damaged.map(op.text), blocks], [['/d/broken'], sent]);
        }
        assert.match(mirrorRisks(mirrorReport(await p.target.meta.mirror.read()))[0]!.what, /d.broken/);
        await assert.rejects(p.mirror.switch(false), /damaged files/);
        if (end === 'comes back') p.one.ring.blocks.set(...lost!);
        else await p.commit(op.unlink(directory, 'broken'));
        assert.deepEqual((await p.round()).damaged, []);
        await p.expectEqual();
      }),
    );
  }

  it(
    'ends the delta with the name of its file, if the standby cannot note it',
    Pair.test(async (p) => {
      const mirror = p.mirrorOf({ target: p.site('old', LEVEL.mirror).connect() });
      await mirror.pair();
      await p.file('broken', 10);
      p.one.ring.blocks.clear();
      await assert.rejects(mirror.round(), /cannot read .broken .*cluster level/);
    }),
  );
});

it(
  'a standby below the level of its source says what to do about a long row, and goes on afterwards',
  Pair.test(async (p) => {
    const old = p.site('old', LEVEL.safetyNets);
    const target = old.connect();
    const mirror = p.mirrorOf({ target });
    await mirror.pair();
    const ino = await p.commit(op.mkfile(ROOT_INO, 'long'));
    for (let first = 0; first <= EXTENTS_PER_CHUNK_MAX; first += 512) {
      await p.commit(
        op.write(
          ino,
          Array.from({ length: 512 }, (_, at) => op.inline(2 * (first + at), 'x')),
        ),
      );
    }
    await assert.rejects(mirror.round(), { code: 'E2BIG', reason: /old .* level 5; upgrade its servers/ });
    await proposeCommand(old.cluster.leader!.replica, {
      $case: 'raiseLevel',
      value: { level: LEVEL.longRows },
    });
    await mirror.round();
    assert.deepEqual((await verify(p.source, target, undefined)).findings, []);
  }),
);

describe('a block that the standby has lost', () => {
  for (const by of ['a full delta', 'a new file with it']) {
    it(
      `is found by verify, and sent again by ${by}`,
      Pair.test(async (p) => {
        const ino = await p.file('f', 50_000);
        await p.round();
        p.two.ring.blocks.clear();
        assert.deepEqual(
          (await verify(p.source, p.target, undefined)).findings.map(({ problem }) => problem),
          ['unreadable'],
        );
        assert.equal((await verify(p.source, p.target, undefined, false)).different, 0);
        if (by !== 'a full delta') {
          await p.commit(op.copyRange(ino, 0, await p.commit(op.mkfile(ROOT_INO, 'g')), 0, 50_000));
        }
        assert.equal((await p.round(by === 'a full delta')).blocks, 1);
        await p.expectEqual();
      }),
    );
  }
});
