import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { F_UNLCK, F_WRLCK } from '../../../src/base/posix.ts';
import { FILES_HELD_MAX } from '../../../src/client/limits.ts';
import { listGrants } from '../../../src/core/namespace/read.ts';
import type { Hello } from '../../../src/gen/ringfs/v1/meta.ts';
import { LockOutcome } from '../../../src/gen/ringfs/v1/namespace.ts';
import { proposeCommand } from '../../../src/server/meta/replica/propose.ts';
import { FILES_ONLY } from '../../support/meta/policies.ts';
import type { ClusterMount } from '../../support/mount/cluster-mount.ts';
import { append, mv, put, rm, Scene, type Tree, type Work } from '../../support/mount/replay-scene.ts';
import { ROOT } from '../../support/mount/vfs-fixture.ts';
import { bytes, lockAll } from '../../support/namespace/namespace-ops.ts';

/** Mount `a` works ahead, in a directory `d` that is never delegated. */
class Shared extends Scene {
  static override async begin(): Promise<Shared> {
    const scene = new Shared(FILES_ONLY);
    await scene.run(scene.b.mkdir('d'));
    await scene.cluster.timers.until(() => scene.a.meta.stats().leaseHeld, 5_000, 'a lease');
    return scene;
  }

  /** The number of commits and batches that `work` of `a` sends. */
  async sent(work: Work): Promise<number> {
    const count = this.cluster.count('commit');
    await this.run(work(this.a));
    return count();
  }

  /** Counts the messages that recall delegations from now on. */
  recalls(): () => number {
    const before = this.a.meta.stats().delegationsRecalled;
    return () => this.a.meta.stats().delegationsRecalled - before;
  }

  async delegate({ meta }: ClusterMount, path: string): Promise<void> {
    const inos = [await this.run(this.b.ino(path))];
    await this.cluster.timers.until(() => meta.stats().leaseHeld, 5_000, 'a lease');
    const value = { session: meta.stats().session, inos };
    await this.run(proposeCommand(this.cluster.member(0).replica, { $case: 'delegate', value }));
    await this.cluster.timers.until(() => meta.stats().delegations > 0, 500, 'a delegation');
  }

  async delegated(): Promise<number[]> {
    return (await listGrants(this.cluster.member(0).replica.state)).flatMap(({ delegated }) => delegated);
  }

  async lock({ meta }: ClusterMount, ino: number, type: number): Promise<LockOutcome | undefined> {
    const ok = await this.run(meta.commit([lockAll(ino, type)], { sameSession: true }));
    return ok.results[0]?.lock;
  }
}

describe('a file that a mount makes in a shared directory', () => {
  it('is written, changed and closed without another commit', async () => {
    const s = await Shared.begin();
    const sent = await s.sent(async (a) => {
      await a.put('d/f', 'one');
      await a.chmod('d/f', 0o600);
      await a.append('d/f', ', two');
    });
    assert.equal(sent, 1);
    assert.equal((await s.run(s.b.stat('d/f'))).mode & 0o777, 0o600);
    await s.check({ 'd/f': 'one, two' });
  });

  const others: readonly [what: string, work: Work, tree: Tree][] = [
    ['appends', append('d/f', 'B'), { 'd/f': 'AB' }],
    ['renames it', mv('d/f', 'g'), { g: 'A', d: '/' }],
    ['links it', (b) => b.ln('d/f', 'g'), { g: 'A', 'd/f': 'A' }],
    ['removes it', rm('d/f'), { d: '/' }],
    ['replaces it', (b) => b.put('g', 'B').then(() => b.mv('g', 'd/f')), { 'd/f': 'B' }],
  ];
  for (const [what, work, tree] of others) {
    it(`has its pending content when another mount ${what}`, async () => {
      const s = await Shared.begin();
      await s.run(s.a.put('d/f', 'A'));
      assert.equal(s.a.meta.stats().changesPending, 1);
      await s.run(work(s.b));
      await s.check(tree);
    });
  }

  it('stays its own when it moves, and when it has names in two directories', async () => {
    const s = await Shared.begin();
    await s.run(s.a.put('d/f', 'A').then(() => s.a.mv('d/f', 'g').then(() => s.a.ln('g', 'd/h'))));
    assert.equal(await s.sent(append('g', '+')), 0);
    await s.check({ g: 'A+', 'd/h': 'A+' });
  });

  it('is listed with all its siblings for one message to the mount', async () => {
    const s = await Shared.begin();
    for (let i = 0; i < 20; i++) await s.run(s.a.put(`d/${i}`, 'text'));
    const [recalls, asked] = [s.recalls(), s.cluster.count('getAttr')];
    const { entries } = await s.run(s.b.meta.readdir(await s.run(s.b.ino('d')), bytes(''), 100, true));
    assert.deepEqual(
      entries.map(({ attr }) => attr?.size),
      Array(20).fill(4),
    );
    assert.ok(recalls() <= 1 && asked() <= 1, `${recalls()} recalls, ${asked()} questions`);
  });

  it('is not recalled because another mount makes files beside it', async () => {
    const s = await Shared.begin();
    const recalls = s.recalls();
    for (let i = 0; i < 10; i++) await s.run(s.a.put(`d/a${i}`, 'A').then(() => s.b.put(`d/b${i}`, 'B')));
    assert.equal(recalls(), 0);
  });

  it('is given back in bulk, without a message of its own, and at last when it is idle', async () => {
    const s = await Shared.begin();
    const files = 3 * FILES_HELD_MAX;
    const sent = await s.sent(async (a) => {
      for (let i = 0; i < files; i++) {
        await a.put(`d/${i}`, 'text');
        assert.ok((await s.delegated()).length <= FILES_HELD_MAX);
      }
    });
    assert.equal(sent, 2 * files - 1, 'each commit has the batch of the file before in front of it');
    await s.cluster.timers.advance(3_000);
    assert.deepEqual(await s.delegated(), []);
  });

  it('is not delegated while the disks are nearly full', async () => {
    const s = await Shared.begin();
    s.cluster.member(0).replica.room = 2 << 20;
    assert.equal(await s.sent(put('d/f', 'A')), 2);
    assert.deepEqual(await s.delegated(), []);
  });

  it('is not delegated to a mount of an earlier release', async () => {
    const s = await Shared.begin();
    s.cluster.network.onDeliver = ({ kind, body }) => {
      if (kind === 'request' && body.$case === 'hello') (body.value as Hello).takesFiles = undefined;
      return true;
    };
    await s.run(s.mount('old', true).put('d/f', 'A'));
    assert.deepEqual(await s.delegated(), []);
  });

  it('is recalled by the next leader', async () => {
    const s = await Shared.begin();
    await s.run(s.a.put('d/f', 'A'));
    s.cluster.elect(0);
    await s.check({ 'd/f': 'A' });
  });

  const whileAway: readonly [what: string, work: Work, tree: Tree, conflicts: number][] = [
    ['looks', (b) => b.tree(), { 'd/f': 'A' }, 0],
    ['writes it', put('d/f', 'B'), { 'd/f': 'B', 'd/f!': 'A' }, 1],
    ['removes it', rm('d/f'), { 'd/f!': 'A' }, 1],
  ];
  for (const [what, work, tree, conflicts] of whileAway) {
    it(`is replayed if the mount is cut off while another one ${what}`, async () => {
      const s = await Shared.begin();
      const file = await s.run(s.a.open('d/f'));
      // The cache of `a` loses the directory, and with it the name of the file.
      await s.run(s.b.put('d/x', '').then(() => s.b.rm('d/x')));
      await s.cutOff((a) => a.write(file, 0, 'A'));
      await s.run(work(s.b));
      await s.heal();
      await s.check(tree, conflicts);
    });
  }
});

describe('an existing file in a shared directory', () => {
  it('is delegated to the only mount that appends to it', async () => {
    const s = await Shared.begin();
    await s.run(s.b.put('d/log', ''));
    const sent = await s.sent(async (a) => {
      for (let i = 0; i < 30; i++) await a.append('d/log', 'x');
    });
    assert.ok(sent <= 4, `${sent} commits`);
    await s.check({ 'd/log': 'x'.repeat(30) });
  });

  it('is not delegated while two mounts append in turns', async () => {
    const s = await Shared.begin();
    await s.run(s.b.put('d/log', ''));
    const recalls = s.recalls();
    for (let i = 0; i < 10; i++) await s.run(s.a.append('d/log', 'a').then(() => s.b.append('d/log', 'b')));
    assert.equal(recalls(), 0);
  });

  it('is locked without a message while names beside it change, and excludes others', async () => {
    const s = await Shared.begin();
    await s.run(s.b.put('d/db', ''));
    const ino: Ino = await s.run(s.a.ino('d/db'));
    for (let i = 0; i < 5; i++) await s.lock(s.a, ino, F_WRLCK);
    const [decided, asked] = [s.a.meta.stats().locksAhead, s.cluster.count('getLock')];
    for (let i = 0; i < 5; i++) {
      await s.lock(s.a, ino, F_UNLCK);
      await s.run(s.a.put('d/journal', 'x').then(() => s.a.rm('d/journal')));
      await s.lock(s.a, ino, F_WRLCK);
    }
    assert.deepEqual([s.a.meta.stats().locksAhead - decided, asked()], [10, 0]);
    assert.equal(await s.lock(s.b, ino, F_WRLCK), LockOutcome.REFUSED);
    await s.lock(s.a, ino, F_UNLCK);
    assert.equal(await s.lock(s.b, ino, F_WRLCK), LockOutcome.GRANTED);
  });
});

describe('a delegated file whose directory is delegated later', () => {
  for (const hasRead of [false, true]) {
    it(`is not changed by two mounts, if the other one has ${hasRead ? '' : 'not '}read it before`, async () => {
      const s = await Shared.begin();
      const c = s.mount('c', true);
      const file = await s.run(s.a.open('d/f'));
      if (hasRead) await s.run(c.tree());
      await s.delegate(c, 'd');
      if (!hasRead) assert.equal(await s.sent((a) => a.write(file, 0, 'A')), 0);
      await s.run(c.append('d/f', 'C'));
      assert.equal(await s.run(s.a.read(file)), hasRead ? 'C' : 'AC');
    });
  }

  it('is not cached by a reader when it passes to that directory', async () => {
    const s = await Shared.begin();
    const { ino } = await s.run(s.a.open('d/f'));
    await s.run(s.b.meta.getattr(ino));
    await s.delegate(s.a, 'd');
    await s.cluster.timers.until(() => s.a.meta.stats().batches > 0, 3_000, 'the file is given back');
    await s.run(s.a.vfs.setattr(ROOT, ino, { mode: 0o600 }));
    assert.equal((await s.run(s.b.meta.getattr(ino))).mode & 0o777, 0o600);
  });
});
