import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { conflictName, isConflictName } from '../../../src/base/conflict-name.ts';

const WHEN = new Date(2026, 11, 23, 14, 5);

describe('the name of a conflict copy', () => {
  it('says what happened, and keeps the folder and the extension', () => {
    const names = {
      'notes.txt': 'notes (conflict of laptop, 2026-12-23 14.05).txt',
      'a.b/notes': 'a.b/notes (conflict of laptop, 2026-12-23 14.05)',
      '.bashrc': '.bashrc (conflict of laptop, 2026-12-23 14.05)',
      'Dr. No and the others': 'Dr. No and the others (conflict of laptop, 2026-12-23 14.05)',
    };
    for (const [path, name] of Object.entries(names)) {
      assert.equal(conflictName(path, 'laptop', WHEN), name);
      assert.ok(isConflictName(name), name);
      assert.ok(!isConflictName(path), path);
    }
  });

  it('numbers several copies of one minute', () => {
    const second = conflictName('a.txt', 'laptop', WHEN, 2);
    assert.equal(second, 'a (conflict of laptop, 2026-12-23 14.05 2).txt');
    assert.ok(isConflictName(second));
  });

  it('fits into a directory entry, also if the old name filled one', () => {
    const name = conflictName(`${'ü'.repeat(125)}.txt`, 'laptop', WHEN);
    assert.ok(Buffer.byteLength(name) <= 255, `${Buffer.byteLength(name)} bytes`);
    assert.match(name, /^ü+ \(conflict of .*\)\.txt$/);
  });
});
