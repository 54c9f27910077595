import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../../../src/base/ids.ts';
import { Scopes } from '../../../../../src/core/namespace/history/scopes.ts';
import { DIRECTORIES_OF_FILE_MAX } from '../../../../../src/core/namespace/limits.ts';
import { changedDirectories } from '../../../../../src/core/namespace/versions/changed.ts';
import { END } from '../../../../../src/core/namespace/versions/path-spans.ts';
import type { Reader } from '../../../../../src/core/namespace/versions/reader.ts';
import { Tick } from '../../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../../support/namespace/namespace-fixture.ts';
import * as op from '../../../../support/namespace/namespace-ops.ts';

/** A file that is written after a moment. It had names in `count` directories, and lost one. */
function writtenFile(count: number) {
  const f = new NamespaceFixture();
  const { machine } = f;
  machine.apply({ body: { $case: 'setRetention', value: { root: ROOT_INO, path: '/', keepSeconds: 60 } } });
  const value = { ...Tick.decode(new Uint8Array(0)), time: { sec: 1, nsec: 0 } };
  const tick = (): number => machine.apply({ body: { $case: 'tick', value } }).value;
  const [first, ...directories] = Array.from({ length: count }, (_, i) => f.ino(op.mkdir(ROOT_INO, `d${i}`)));
  const file = f.ino(op.mkfile(first!, 'f'));
  for (const directory of directories) f.ok(op.link(file, directory, 'f'));
  f.ok(op.unlink(first!, 'f'));
  const from = tick();
  f.ok(op.write(file, [op.inline(0, 'new')]));
  const reader: Reader = {
    source: machine.store,
    scopes: new Scopes(machine.store),
    root: ROOT_INO,
    mayRead: async () => true,
    shown: (author) => author,
    pause: () => undefined,
  };
  return { f, directories, tick, changedUpTo: (to: number) => changedDirectories(reader, from, to) };
}

describe('the changed directories', () => {
  it('are all those in which a written file has a name', async () => {
    const { directories, tick, changedUpTo } = writtenFile(DIRECTORIES_OF_FILE_MAX);
    assert.deepEqual(new Set(await changedUpTo(tick())), new Set([ROOT_INO, ...directories]));
  });

  it('are unknown if the row of a written file lacks a directory, although its list has room', async () => {
    const { f, directories, tick, changedUpTo } = writtenFile(DIRECTORIES_OF_FILE_MAX + 1);
    assert.equal(await changedUpTo(END), undefined);
    const to = tick();
    f.ok(op.unlink(directories.at(-1)!, 'f'));
    assert.equal(await changedUpTo(to), undefined);
  });
});
