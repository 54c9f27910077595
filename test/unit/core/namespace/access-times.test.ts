import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { readOf } from '../../../../src/core/namespace/access-times.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import type { ApplyOutcome } from '../../../../src/core/namespace/types.ts';
import type { Attr, Command } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import { DIR, makeNode, mkfile, REG, setAttr } from '../../../support/namespace/namespace-ops.ts';

const DAY = 86_400;
const at = (sec: number) => ({ sec, nsec: 7 });

const note = (f: NamespaceFixture, seen: Attr, sec: number): ApplyOutcome =>
  f.machine.apply({ body: { $case: 'noteReads', value: { reads: [readOf(seen, at(sec))] } } });

/** The access time after a read at `sec`. */
function read(f: NamespaceFixture, ino: number, sec: number): number {
  note(f, f.attr(ino), sec);
  return f.attr(ino).atimeSec;
}

describe('a read', () => {
  it('moves the access time after a change, and else once a day', () => {
    const f = new NamespaceFixture();
    const ino = f.ino(mkfile(1, 'f'));
    assert.equal(read(f, ino, 1001), 1001);
    assert.equal(read(f, ino, 1000 + DAY), 1001);
    assert.equal(read(f, ino, 1001 + DAY), 1001 + DAY);
    f.now = 1010 + DAY;
    f.ok(setAttr(ino, { mode: 0o600 }));
    assert.equal(read(f, ino, 1020 + DAY), 1020 + DAY, 'after a new ctime');
    f.ok(setAttr(ino, { mtime: at(9 * DAY) }));
    assert.equal(read(f, ino, 1030 + DAY), 1030 + DAY, 'with a later mtime');
    assert.equal(read(f, ino, 5), 1030 + DAY, 'never backwards');
  });

  it('changes nothing else, also with history', () => {
    const f = new NamespaceFixture();
    const apply = (body: Command['body']): unknown => f.machine.apply({ body });
    const tick = { time: at(1000), elapsedMs: 1, quietSince: at(1000), quietIndex: 0 };
    apply({ $case: 'setRetention', value: { root: 1, path: '/', keepSeconds: DAY } });
    apply({ $case: 'tick', value: tick });
    const ino = f.ino(mkfile(1, 'f'));
    apply({ $case: 'tick', value: { ...tick, elapsedMs: 2000 } });
    const [attr, rows] = [f.attr(ino), f.rowsOfTree()];
    assert.ok('born' in attr, 'the row has a stamp');
    assert.equal(note(f, attr, 2000).changes, undefined);
    assert.deepEqual(f.attr(ino), { ...attr, atimeSec: 2000 });
    f.override(ino, attr);
    assert.deepEqual(f.rowsOfTree(), rows);
  });

  it('yields to a later utimensat, and to no other change', () => {
    const f = new NamespaceFixture();
    const [set, changed] = [f.ino(mkfile(1, 'set')), f.ino(mkfile(1, 'changed'))];
    const seen = [f.attr(set), f.attr(changed)];
    f.ok(setAttr(set, { atime: at(5) }), setAttr(changed, { mode: 0o600 }));
    for (const attr of seen) note(f, attr, 2000);
    assert.deepEqual([f.attr(set).atimeSec, f.attr(changed).atimeSec], [5, 2000]);
  });

  it('spares the deadline of a Redis key, but not a sticky directory', () => {
    const f = new NamespaceFixture();
    const [key, tmp] = [f.ino(makeNode(1, 'k', REG | 0o1644)), f.ino(makeNode(1, 't', DIR | 0o1777))];
    assert.deepEqual([read(f, key, 9 * DAY), read(f, tmp, 9 * DAY)], [1000, 9 * DAY]);
  });

  it('has no effect on a missing inode, or below its level', () => {
    const f = new NamespaceFixture();
    assert.deepEqual(note(f, { ...f.attr(1), ino: 99 }, 2000).reads, []);
    const old = new NamespaceFixture({}, undefined, rowsVersionOf(LEVEL.accessTimes - 1));
    assert.equal(read(old, old.ino(mkfile(1, 'f')), 2000), 1000);
  });
});
