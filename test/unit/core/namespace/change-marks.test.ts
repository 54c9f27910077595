import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../../src/base/bytes.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { isDirectory } from '../../../../src/base/posix.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { numberOfKey, TABLE, tableRange } from '../../../../src/core/namespace/keys.ts';
import { DIRECTORIES_OF_FILE_MAX } from '../../../../src/core/namespace/limits.ts';
import { ATTR, DENTRY } from '../../../../src/core/namespace/rows.ts';
import { unmarkedSince } from '../../../../src/core/namespace/usage/change-marks.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';
import { randomCommit } from '../../../support/namespace/random-commits.ts';

/** Returns its log index. */
const rollUp = (f: NamespaceFixture): number =>
  f.machine.apply({ body: { $case: 'rollUp', value: { wanted: [] } } }).result.index;

const unmarked = (f: NamespaceFixture, directories: number[], since: number) => {
  rollUp(f);
  return unmarkedSince(f.machine.store, directories, since);
};

const inodesOf = ({ machine: { store } }: NamespaceFixture): Attr[] =>
  [...store.scanSync(tableRange(TABLE.inode))].map(([, value]) => ATTR.decode(value));

/**
 * For each directory, a text that changes with all below it, except the other names of its files.
 */
function subtrees(f: NamespaceFixture): Map<number, string> {
  const rows = inodesOf(f);
  const attrs = new Map(rows.map((attr) => [attr.ino, attr]));
  const entries = [...f.machine.store.scanSync(tableRange(TABLE.dentry))];
  const textOf = (ino: number): string => {
    const attr = attrs.get(ino)!;
    const { mode, uid, gid, size, dataVersion, mtimeSec, mtimeNsec, hasXattrs } = attr;
    const below = entries
      .filter(([key]) => numberOfKey(key) === ino)
      .map(([key, value]) => `${toHex(key)}=${textOf(DENTRY.decode(value).ino)}`);
    return `(${[ino, mode, uid, gid, size, dataVersion, mtimeSec, mtimeNsec, hasXattrs, ...below]})`;
  };
  return new Map(
    rows.filter((attr) => isDirectory(attr) && attr.nlink > 0).map(({ ino }) => [ino, textOf(ino)]),
  );
}

describe('the marks of directories', () => {
  it('miss no change of random commits', async () => {
    let spared = 0;
    for (let seed = 1; seed <= 4; seed++) {
      const [f, random] = [new NamespaceFixture(), seededRandom(seed)];
      for (let round = 0; round < 40; round++) {
        const [since, before] = [rollUp(f), subtrees(f)];
        for (let left = 1 + random.below(6); left > 0; left--) {
          f.commit(randomCommit(random, inodesOf(f), { wholes: true }));
        }
        const after = subtrees(f);
        for (const ino of (await unmarked(f, [...before.keys(), ...after.keys()], since))!) {
          assert.equal(after.get(ino), before.get(ino), `seed ${seed}, round ${round}`);
          spared++;
        }
      }
    }
    assert.ok(spared > 0);
  });

  it('follow a change of a file to all its directories, or tell that they cannot', async () => {
    const f = new NamespaceFixture();
    const directories = Array.from({ length: DIRECTORIES_OF_FILE_MAX + 1 }, (_, at) =>
      f.ino(op.mkdir(ROOT_INO, `${at}`)),
    );
    const file = f.ino(op.mkfile(directories[0]!, 'f'));
    for (const ino of directories.slice(1, -1)) f.ok(op.link(file, ino, 'f'));
    for (const value of ['one', 'two']) {
      const since = rollUp(f);
      f.ok(op.setXattr(file, 'user.a', op.bytes(value)));
      assert.deepEqual(await unmarked(f, directories, since), directories.slice(-1));
    }
    const since = rollUp(f);
    f.ok(op.link(file, directories.at(-1)!, 'f'));
    assert.deepEqual(await unmarked(f, directories, since), directories.slice(0, -1));
    f.ok(op.truncate(file, 5));
    assert.equal(await unmarked(f, directories, since), undefined);
    assert.deepEqual(await unmarked(f, directories, rollUp(f)), directories);
  });
});
