import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { secondsBefore, utimesSeconds } from '../../../src/base/instant.ts';

test('a file keeps every millisecond of its time', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-time-'));
  const file = path.join(folder, 'file');
  try {
    writeFileSync(file, '');
    for (let ms = 1_798_101_054_000; ms < 1_798_101_055_000; ms++) {
      utimesSync(file, utimesSeconds(ms), utimesSeconds(ms));
      assert.equal(statSync(file, { bigint: true }).mtimeNs / 1_000_000n, BigInt(ms));
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test('an earlier instant keeps every nanosecond', () => {
  const now = { sec: 1_800_000_000, nsec: 250_000_001 };
  assert.deepEqual(secondsBefore(now, 0), now);
  assert.deepEqual(secondsBefore(now, 60.25), { sec: 1_799_999_940, nsec: 1 });
  assert.deepEqual(secondsBefore(now, 1.5), { sec: 1_799_999_998, nsec: 750_000_001 });
});
