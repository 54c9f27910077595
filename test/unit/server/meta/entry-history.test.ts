import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { EntryHistory } from '../../../../src/server/meta/leader/entry-history.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import { mkdir, mkfile, rename, rmdir, unlink } from '../../../support/namespace/namespace-ops.ts';

describe('EntryHistory', () => {
  for (const [what, op, edits] of [
    ['keeps the edits of a renamed directory', rename(ROOT_INO, 'd', ROOT_INO, 'e'), 1],
    ['forgets the edits of a replaced directory', rename(ROOT_INO, 'e', ROOT_INO, 'd'), undefined],
    ['forgets the edits of a removed directory', rmdir(ROOT_INO, 'd'), undefined],
  ] as const) {
    it(what, () => {
      const fixture = new NamespaceFixture();
      const history = new EntryHistory();
      const d = fixture.ino(mkdir(ROOT_INO, 'e'), mkdir(ROOT_INO, 'd'));
      const since = fixture.attr(d).dataVersion;
      history.applied(fixture.commit([mkfile(d, 'f')]).changes!);
      const filled = fixture.attr(d);
      history.applied(fixture.commit([unlink(d, 'f'), op]).changes!);
      assert.equal(history.between(since, filled)?.edits.length, edits);
    });
  }
});
