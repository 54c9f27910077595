import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { isDirectory } from '../../../../src/base/posix.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { ATTR, DIRECTORY_USAGE, OWNER_USAGE } from '../../../../src/core/namespace/rows.ts';
import type { ApplyOutcome } from '../../../../src/core/namespace/types.ts';
import { noUsage, userId } from '../../../../src/core/namespace/usage/charge.ts';
import { nextCount, readUsageState } from '../../../../src/core/namespace/usage/read.ts';
import { REPORTS_PER_ROLL_UP_MAX } from '../../../../src/core/namespace/usage/roll-up.ts';
import {
  directoryUsageKey,
  isAllCounted,
  ownerUsageKey,
} from '../../../../src/core/namespace/usage/tables.ts';
import type { Attr, Command } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';
import { randomCommit } from '../../../support/namespace/random-commits.ts';

const apply = (f: NamespaceFixture, body: Command['body']): ApplyOutcome => f.machine.apply({ body });
const rollUp = (f: NamespaceFixture, ...wanted: number[]): ApplyOutcome =>
  apply(f, { $case: 'rollUp', value: { wanted } });
const bytesIn = (f: NamespaceFixture, ...inos: number[]): number[] =>
  rollUp(f, ...inos).usages!.map(({ bytes }) => bytes);
const inodesOf = (f: NamespaceFixture): Attr[] =>
  [...f.machine.store.scanSync(tableRange(TABLE.inode))].map(([, value]) => ATTR.decode(value));
const findingsOf = async (f: NamespaceFixture): Promise<string[]> =>
  (await namespaceFindings(f.machine.store)).findings.map(({ detail }) => detail);

function ownedBytes(f: NamespaceFixture, uid: number): number {
  const row = f.machine.store.getSync(ownerUsageKey(userId(uid)));
  return row === undefined ? 0 : OWNER_USAGE.decode(row).bytes;
}

/** The first InitCluster wins, so the one of the fixture has no effect. */
function atLevel2(): NamespaceFixture {
  const machine = new NamespaceMachine();
  const value = { clusterId: 'c', time: undefined, replicas: 3, formatVersion: rowsVersionOf(LEVEL.epochs) };
  machine.apply({ body: { $case: 'initCluster', value } });
  return new NamespaceFixture({}, machine);
}

function beginCount(f: NamespaceFixture): void {
  apply(f, { $case: 'raiseLevel', value: { level: LEVEL.history } });
  apply(f, { $case: 'countInodes', value: { from: 0, end: 0, inos: [] } });
}

describe('usage', () => {
  it('counts a hard link in its home, and an orphan only for its owner', () => {
    const f = new NamespaceFixture();
    const [a, b] = [f.ino(op.mkdir(ROOT_INO, 'a')), f.ino(op.mkdir(ROOT_INO, 'b'))];
    const file = f.ino(op.makeNode(a, 'f', op.REG, { uid: 7 }));
    f.ok(op.write(file, [op.inline(100, 'hello')]), op.link(file, b, 'g'));
    assert.deepEqual(bytesIn(f, ROOT_INO, a, b), [5, 5, 0]);
    f.ok(op.unlink(a, 'f'));
    assert.deepEqual(bytesIn(f, ROOT_INO, a, b), [5, 0, 5]);
    f.ok(op.unlink(b, 'g'));
    assert.deepEqual([...bytesIn(f, ROOT_INO), ownedBytes(f, 7)], [0, 5]);
    f.reap(file);
    assert.equal(ownedBytes(f, 7), 0);
  });

  it('writes three rows for a change at any depth, and rolls up in bounded steps', () => {
    const f = new NamespaceFixture();
    let directory: number = ROOT_INO;
    for (let depth = 0; depth < REPORTS_PER_ROLL_UP_MAX + 9; depth++) {
      directory = f.ino(op.mkdir(directory, 'd'));
    }
    const file = f.ino(op.mkfile(directory, 'f'));
    let commands = 1;
    while (rollUp(f).usageQueued !== 0) commands++;
    assert.ok(commands <= 3, `${commands} commands`);
    f.ok(op.append(file, [op.inline(0, 'a')]));
    const before = new Set(f.rowsOfTree());
    f.ok(op.append(file, [op.inline(0, 'b')]));
    const tables = f.rowsOfTree().flatMap((row) => (before.has(row) ? [] : Number.parseInt(row, 10)));
    const others = [TABLE.counters, TABLE.inode, TABLE.chunk];
    assert.deepEqual(tables, [...others, TABLE.directoryUsage, TABLE.ownerUsage, TABLE.ownerUsage]);
    assert.deepEqual([bytesIn(f, ROOT_INO), bytesIn(f, ROOT_INO)], [[0], [2]]);
  });

  it('equals a recount under random commits, also while an upgraded cluster is counted', async () => {
    for (let seed = 1; seed <= 12; seed++) {
      const random = seededRandom(seed);
      const f = atLevel2();
      const { store } = f.machine;
      const change = (): void => {
        const inodes = inodesOf(f);
        const { ino } = inodes[random.below(inodes.length)]!;
        const kind = random.below(8);
        if (kind === 0) f.commit([op.setAttr(ino, { uid: random.below(3), gid: random.below(2) })]);
        else if (kind === 1) f.reap(ino, 1);
        else f.commit(randomCommit(random, inodes, { wholes: true }));
      };
      for (let step = 0; step < 120; step++) {
        if (step === 50) beginCount(f);
        const state = await readUsageState(store);
        const count = state && !isAllCounted(state) && step % 3 === 0 && (await nextCount(store, state, 2));
        change();
        if (count) for (let copy = 0; copy < 2; copy++) apply(f, { $case: 'countInodes', value: count });
        if (state && random.below(10) === 0) rollUp(f);
        if (step % 20 === 19) assert.deepEqual(await findingsOf(f), [], `seed ${seed}, step ${step}`);
      }
      assert.ok(isAllCounted(await readUsageState(store)));
      const files = inodesOf(f).filter((attr) => attr.nlink > 0 && !isDirectory(attr));
      const [{ bytes, files: count } = noUsage()] = rollUp(f, ROOT_INO).usages!;
      assert.deepEqual(
        [bytes, count],
        [files.reduce((sum, each) => sum + each.allocatedBytes, 0), files.length],
      );
    }
  });

  it('counts an inode that gets a reserved number between the scan and its command', async () => {
    const f = atLevel2();
    const { next } = apply(f, { $case: 'delegate', value: { session: f.session, inos: [] } }).granted!.inos!;
    beginCount(f);
    const value = await nextCount(f.machine.store, (await readUsageState(f.machine.store))!);
    f.ok(op.makeNode(ROOT_INO, 'late', op.REG, { ino: next + 5 }));
    apply(f, { $case: 'countInodes', value });
    assert.equal(rollUp(f, ROOT_INO).usages?.[0]?.files, 1);
  });

  it('is compared with a recount by the check', async () => {
    const f = new NamespaceFixture();
    const directory = f.ino(op.mkdir(ROOT_INO, 'd'));
    rollUp(f);
    const sum = { ...noUsage(), directories: 1, bytes: 9 };
    f.machine.store.writeSync([
      {
        type: 'put',
        key: directoryUsageKey(directory),
        value: DIRECTORY_USAGE.encode({ sum, reported: sum }),
      },
      { type: 'del', key: ownerUsageKey(userId(0)) },
    ]);
    assert.deepEqual(await findingsOf(f), [
      'the directory counts 0 as bytes, the rows come to 9',
      'the directory counts 9 as bytes, the rows come to 0',
      'the directory has something to report, and is not queued',
      'user 0 counts 0 as directories, the rows come to 2',
    ]);
  });
});
