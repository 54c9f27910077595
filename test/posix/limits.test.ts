/** Keeps the list of skipped cases complete. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { POSIX_CASES } from './cases/all.ts';
import { crossMountCases } from './cross-mount-cases.ts';
import { FUSE_NATIVE_LACKS } from './posix-case.ts';
import { toolCases } from './tools.ts';

const LIST = path.resolve(import.meta.dirname, '../../../test/posix/fuse-native-skips.txt');

it('fuse-native-skips.txt lists exactly the cases that fuse-native skips', () => {
  const listed = readFileSync(LIST, 'utf8').match(/^[^#\n].*/gm) ?? [];
  const skipped = [...POSIX_CASES, ...toolCases, ...crossMountCases(1, { wholeReads: false })].flatMap(
    ({ name, needs }) => {
      const lacking = needs?.find((need) => FUSE_NATIVE_LACKS.has(need));
      return lacking === undefined ? [] : [`${lacking}: ${name}`];
    },
  );
  assert.deepEqual(listed.sort(), skipped.sort());
});
