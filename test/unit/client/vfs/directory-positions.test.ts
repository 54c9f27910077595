import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { PositionTable } from '../../../../src/client/vfs/directory-positions.ts';

const DIRECTORY = 7 as Ino;

describe('the positions of a directory that was closed before its end', () => {
  it('are not kept if there are none', () => {
    const table = new PositionTable();
    const positions = table.open(DIRECTORY);
    positions.unfinished = true;
    table.close(DIRECTORY, positions);
    assert.notEqual(table.open(DIRECTORY), positions);
  });
});
