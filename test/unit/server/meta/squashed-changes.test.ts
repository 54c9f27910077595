import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { F_RDLCK, F_UNLCK, F_WRLCK, S_IFBLK } from '../../../../src/base/posix.ts';
import { LEVEL } from '../../../../src/core/namespace/level.ts';
import { RELATIVE_INO_MAX } from '../../../../src/core/namespace/limits.ts';
import type { Op, Precondition } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { proposeCommand } from '../../../../src/server/meta/replica/propose.ts';
import {
  ALICE,
  accessList,
  BOB,
  HomesScene,
  MACHINE,
  PERSON,
  STAFF,
  WHEEL,
} from '../../../support/meta/homes-scene.ts';
import { MemoryReplica } from '../../../support/meta/memory-replica.ts';
import { MetaServerFixture, turn } from '../../../support/meta/meta-server-fixture.ts';
import { inoOf } from '../../../support/meta/stub-meta-client.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const X = [op.inline(0, 'x')];
const mine = (parent: number, name: string, mode: number, more = {}): Op =>
  op.makeNode(parent, name, mode, { uid: ALICE, gid: ALICE, ...more });

/** A directory with the file `f` and the directory `d`, and a directory and a file of the key. */
interface Place {
  readonly dir: number;
  readonly file: number;
  readonly home: number;
  readonly own: number;
}

/** Each kind of operation, on inodes of another user. A new kind does not compile without a row. */
const OPERATIONS: Record<NonNullable<Op['body']>['$case'], (place: Place) => Op[]> = {
  makeNode: ({ dir }) => [mine(dir, 'new', op.REG), op.mktemp(dir, true, { uid: ALICE, gid: ALICE })],
  link: ({ dir, file, home, own }) => [op.link(file, home, 'in'), op.link(own, dir, 'out')],
  unlink: ({ dir }) => [op.unlink(dir, 'f')],
  removeDir: ({ dir }) => [op.rmdir(dir, 'd')],
  rename: ({ dir, home }) => [op.rename(dir, 'f', home, 'f'), op.rename(home, 'own', dir, 'own')],
  setAttr: ({ file }) => [op.truncate(file, 0), op.setAttr(file, { mtime: { sec: 1, nsec: 0 } })],
  writeExtents: ({ file }) => [op.write(file, X), op.write(file, X, { keepTimes: true })],
  appendExtents: ({ file }) => [op.append(file, X)],
  fallocate: ({ file }) => [op.punch(file, 0, 1)],
  copyRange: ({ file, own }) => [op.copyRange(file, 0, own, 0, 1), op.copyRange(own, 0, file, 0, 1)],
  setXattr: ({ file }) => [op.setXattr(file, 'user.b', op.bytes('b'))],
  removeXattr: ({ file }) => [op.removeXattr(file, 'user.a')],
  setLock: ({ file }) => [
    op.lockAll(file, F_RDLCK),
    op.lockAll(file, F_WRLCK),
    op.lockAll(file, F_WRLCK, true),
  ],
  // It concerns only a ticket of the session.
  cancelLock: () => [],
};

async function placeIn(scene: HomesScene, uid: number, modes: readonly number[]): Promise<Place> {
  await scene.make('top/', modes[0]!, uid);
  const dir = await scene.make('top/dir/', modes[1]!, uid);
  await scene.make('top/dir/d/', 0o755, uid);
  const file = await scene.make('top/dir/f', modes[2]!, uid);
  await scene.root.commit([op.setXattr(file, 'user.a', op.bytes('a'))]);
  const home = await scene.make('home/', 0o700, ALICE);
  return { dir, file, home, own: await scene.make('home/own', 0o600, ALICE) };
}

const KEYS = [
  ['a person', PERSON, BOB],
  ['a machine', MACHINE, 0],
] as const;

for (const [kind, rights, other] of KEYS) {
  describe(`the changes of ${kind}`, () => {
    const MODES = [
      ['are refused without the permission', [0o755, 0o755, 0o600], /^(EACCES|EPERM)$/],
      ['are refused below a closed directory', [0o700, 0o777, 0o666], /^EACCES$/],
      ['are made with the permission', [0o711, 0o733, 0o666], /^ok$/],
    ] as const;
    for (const [what, modes, expected] of MODES) {
      it(`${what}, in commits and in batches`, async () => {
        for (const [name, opsAt] of Object.entries(OPERATIONS)) {
          for (const how of ['commit', 'batch'] as const) {
            const scene = await HomesScene.with(rights);
            for (const each of opsAt(await placeIn(scene, other, modes))) {
              const outcome = how === 'commit' ? await scene.commit(each) : (await scene.batch([each]))[0]!;
              assert.match(outcome, expected, `${name} in a ${how}`);
            }
          }
        }
      });
    }

    it('do nothing that only root or the owner may do', async () => {
      const scene = await HomesScene.with(rights);
      const { file, home, own } = await placeIn(scene, other, [0o755, 0o777, 0o666]);
      const refused = [
        mine(home, 'a', op.REG, { uid: other }),
        mine(home, 'a', op.REG, { gid: other }),
        mine(home, 'a', S_IFBLK | 0o666),
        op.setAttr(own, { uid: BOB }),
        op.setAttr(own, { uid: 0 }),
        op.setAttr(own, { gid: other }),
        op.setAttr(file, { uid: ALICE }),
        op.setAttr(file, { gid: ALICE }),
        op.setAttr(file, { mode: 0o777 }),
        accessList(file, 'u::rw-,g::rw-,o::rwx'),
        op.setXattr(own, 'trusted.a', op.bytes('a')),
        op.setXattr(own, 'security.capability', op.bytes('a')),
      ];
      for (const [at, each] of refused.entries()) assert.equal(await scene.commit(each), 'EPERM', `${at}`);
      assert.match(String(scene.fixture.audited.at(-1)?.reason), /client1 lacks a permission/);
      await scene.root.commit([op.setXattr(file, 'security.capability', op.bytes('a'))]);
      assert.equal(await scene.commit(op.removeXattr(file, 'security.capability')), 'ok');
    });

    it('learn nothing of a closed directory from a precondition', async () => {
      const scene = await HomesScene.with(rights);
      const { dir, file, own } = await placeIn(scene, other, [0o755, 0o700, 0o644]);
      const bodies: Precondition['body'][] = [
        { $case: 'dentry', value: { parent: dir, name: op.bytes('f'), ino: 0 } },
        { $case: 'inode', value: { ino: file, version: 1 } },
        { $case: 'chunk', value: { ino: file, index: 0, version: 0 } },
      ];
      for (const body of bodies) {
        const request = scene.liar.commitRequest([op.write(own, X)], { preconditions: [{ body }] });
        assert.equal(await scene.ask(request), 'EACCES');
      }
    });

    it('respect the sticky bit, also after a change that fails', async () => {
      const scene = await HomesScene.with(rights);
      const tmp = await scene.make('tmp/', 0o1777, 0);
      await scene.make('tmp/theirs', 0o666, other);
      const outcomes = await scene.batch([
        mine(tmp, 'theirs', op.REG),
        op.unlink(tmp, 'theirs'),
        mine(tmp, 'own', op.REG),
        op.rename(tmp, 'own', tmp, 'theirs'),
        op.unlink(tmp, 'own'),
      ]);
      assert.deepEqual(outcomes, ['EEXIST', 'EPERM', 'ok', 'EPERM', 'ok']);
    });

    it('take over no inode by making one with its number', async () => {
      const scene = await HomesScene.with(rights);
      const { file, home } = await placeIn(scene, other, [0o755, 0o755, 0o644]);
      await scene.reserve(home);
      const ops = [mine(home, 'a', op.REG, { ino: file }), op.setAttr(file, { mode: 0o666 })];
      assert.deepEqual(await scene.batch(ops), ['EINVAL', 'EPERM']);
    });

    it('clear the set-ID bits that Linux would clear', async () => {
      const scene = await HomesScene.with(rights);
      const program = await scene.make('program', 0o6777, other);
      assert.equal(await scene.commit(op.write(program, X)), 'ok');
      assert.equal((await scene.attr(program)).mode & 0o7777, 0o777);
      const dir = await scene.make('shared/', 0o2777, other);
      const ino = await scene.reserve(dir);
      const failing = op.setAttr(ino, { gid: ALICE, mtime: { sec: 0, nsec: 2e9 } });
      const ops = [
        mine(dir, 'a', op.REG | 0o2755, { ino }),
        mine(dir, 'b', op.REG, { ino: ino + 1 }),
        failing,
      ];
      await scene.batch([...ops, ...[ino, ino + 1].map((each) => op.setAttr(each, { mode: 0o2755 }))]);
      const [a, b] = [await scene.attr(ino), await scene.attr(ino + 1)];
      assert.deepEqual([a.gid, a.mode & 0o7777, b.gid, b.mode & 0o7777], [ALICE, 0o2755, other, 0o755]);
    });

    it('see the inodes of earlier operations, and outlast a later chmod', async () => {
      const scene = await HomesScene.with(rights);
      const home = await scene.make('home/', 0o700, ALICE, 0);
      const [dir, file] = [RELATIVE_INO_MAX, RELATIVE_INO_MAX - 1];
      const ops = [mine(home, 'a', op.DIR | 0o700), mine(dir, 'f', op.REG | 0o444), op.write(file, X)];
      assert.equal(await scene.commit(...ops, op.setAttr(dir, { mode: 0 })), 'ok');
      const ino = await scene.reserve(home);
      const first = [
        mine(home, 'b', op.DIR | 0o700, { ino }),
        mine(ino, 'f', op.REG | 0o444, { ino: ino + 1 }),
      ];
      const second = [op.write(ino + 1, X), op.setAttr(ino, { gid: STAFF })];
      const third = [op.setAttr(ino, { mode: 0o2000 })];
      scene.fixture.replica.hold();
      const { sequence } = scene.liar;
      const sent = [first, second, third].map((each, at) => scene.batch(each, at && sequence + at));
      await turn();
      assert.equal(scene.fixture.replica.held, 2, 'a plain batch does not wait for the one before');
      scene.fixture.replica.release();
      assert.deepEqual((await Promise.all(sent)).flat(), ['ok', 'ok', 'ok', 'ok', 'ok']);
      const { gid, mode } = await scene.attr(ino);
      assert.deepEqual([gid, mode & 0o7777], [STAFF, 0o2000]);
    });

    it('are not refused while an earlier batch is missing', async () => {
      const scene = await HomesScene.with(rights);
      assert.deepEqual(await scene.batch([mine(1, 'a', op.REG)], ++scene.liar.sequence), ['EAGAIN']);
    });

    it('give new content to a writable file in a directory that the key may not change', async () => {
      const scene = await HomesScene.with(rights);
      const { dir, file, home } = await placeIn(scene, other, [0o755, 0o755, 0o666]);
      const carrier = inoOf(await scene.liar.commit([op.mktemp(dir, false, { uid: ALICE, gid: ALICE })]));
      scene.liar.openInodes = new Set([carrier]);
      const whole = op.copyRange(carrier, 0, file, 0, 0, { whole: true });
      assert.equal(await scene.commit(op.write(carrier, X), whole), 'ok');
      assert.equal(await scene.commit(op.link(carrier, home, 'kept')), 'ENOENT');
    });

    it('keep only the written files of a closed directory, and only by their own rights', async () => {
      const scene = await HomesScene.with(rights);
      const { dir, file } = await placeIn(scene, other, [0o755, 0o777, 0o666]);
      const unwritten = await scene.make('top/dir/g', 0o666, other);
      assert.equal(await scene.commit(op.write(file, X), mine(dir, 'a', op.REG)), 'ok');
      await scene.root.commit([op.setAttr(scene.ino('top'), { mode: 0o700 })]);
      assert.equal(await scene.commit(op.write(file, X)), 'ok');
      for (const each of [op.write(unwritten, X), mine(dir, 'b', op.REG)]) {
        assert.equal(await scene.commit(each), 'EACCES');
      }
      assert.deepEqual(await scene.batch([mine(dir, 'b', op.REG)]), ['ok']);
      await scene.root.commit([op.setAttr(file, { mode: 0o644 })]);
      assert.equal(await scene.commit(op.write(file, X)), 'EACCES');
    });

    it('can always release a lock', async () => {
      const scene = await HomesScene.with(rights);
      const file = await scene.make('f', 0o666, other);
      assert.equal(await scene.commit(op.lockAll(file, F_WRLCK)), 'ok');
      await scene.root.commit([op.setAttr(file, { mode: 0o600 })]);
      assert.equal(await scene.commit(op.lockAll(file, F_UNLCK)), 'ok');
    });
  });
}

describe('the key of a person', () => {
  it('has her groups, access lists and the group of a directory', async () => {
    const scene = await HomesScene.with(PERSON);
    const project = await scene.make('project/', 0o2770, 0, STAFF);
    const closed = await scene.make('closed/', 0o2770, 0, WHEEL);
    const own = inoOf(await scene.liar.commit([mine(project, 'a', op.REG | 0o660)]));
    assert.equal((await scene.attr(own)).gid, STAFF);
    assert.equal(await scene.commit(op.setAttr(own, { gid: ALICE }), op.setAttr(own, { gid: STAFF })), 'ok');
    assert.equal(await scene.commit(op.setAttr(own, { gid: WHEEL })), 'EPERM');
    assert.equal(await scene.commit(mine(closed, 'a', op.REG)), 'EACCES');
    await scene.root.commit([accessList(closed, `u::rwx,u:${ALICE}:rwx,g::rwx,m::rwx,o::---`)]);
    assert.equal(await scene.commit(mine(closed, 'a', op.REG, { gid: WHEEL })), 'ok');
    await scene.root.commit([accessList(closed, `u::rwx,u:${ALICE}:r-x,g::rwx,m::rwx,o::---`)]);
    assert.equal(await scene.commit(mine(closed, 'b', op.REG)), 'EACCES');
  });

  it('needs no right above its path', async () => {
    const { fixture, root } = await HomesScene.with(PERSON);
    const top = inoOf(await root.commit([op.makeNode(1, 'top', op.DIR | 0o700)]));
    const home = inoOf(await root.commit([mine(top, 'home', op.DIR | 0o700)]));
    const theirs = inoOf(await root.commit([op.mkfile(home, 'theirs')]));
    const scene = await HomesScene.with({ ...PERSON, subtree: { path: '/top/home', ino: 0 } }, fixture);
    assert.equal(await scene.commit(mine(home, 'a', op.REG)), 'ok');
    assert.equal(await scene.commit(op.write(theirs, X)), 'EACCES');
    assert.equal(await scene.commit(mine(top, 'a', op.REG)), 'ESTALE');
  });

  it('keeps the rights of RingFS 0.4.0 until the cluster has level 7', async () => {
    const earlier = new MemoryReplica('s1');
    earlier.init('c1', 3, LEVEL.permissions - 1);
    const fixture = new MetaServerFixture({}, { machine: earlier.machine });
    fixture.replica.becomeLeader();
    await turn();
    const scene = await HomesScene.with({ squash: { uid: ALICE, gid: ALICE } }, fixture);
    const file = await scene.make('f', 0o600, BOB);
    assert.equal(await scene.commit(op.write(file, X)), 'ok');
    assert.equal(await scene.commit(op.mkfile(1, 'of root')), 'EPERM');
    await proposeCommand(fixture.replica, { $case: 'raiseLevel', value: { level: LEVEL.permissions } });
    assert.equal(await scene.commit(op.write(file, X)), 'EACCES');
  });
});

describe('the key of a machine', () => {
  it('acts as each ordinary user, and as no member of the group of root', async () => {
    const scene = await HomesScene.with(MACHINE);
    const home = await scene.make('bob/', 0o700, BOB);
    const file = await scene.make('bob/f', 0o600, BOB);
    const ops = [
      op.setAttr(file, { uid: BOB, gid: WHEEL, mode: 0o2750 }),
      op.owned(op.mkdir(home, 'd'), BOB),
    ];
    assert.equal(await scene.commit(...ops), 'ok');
    assert.equal(await scene.commit(op.write(await scene.make('staff', 0o660, 0, STAFF), X)), 'ok');
    assert.equal(await scene.commit(op.write(await scene.make('others', 0o606, 0, STAFF), X)), 'ok');
    const listed = await scene.make('root', 0o660, 0);
    assert.equal(await scene.commit(op.write(listed, X)), 'EACCES');
    await scene.root.commit([accessList(listed, `u::rw-,u:${BOB}:rw-,g::---,m::rw-,o::---`)]);
    assert.equal(await scene.commit(op.write(listed, X)), 'ok');
  });
});
