import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { draftOf, writeStateFile, writeStateFileSync } from '../../../../src/io/os/state-file.ts';

for (const write of [writeStateFile, writeStateFileSync]) {
  describe(write.name, () => {
    let file: string;
    beforeEach(() => {
      file = path.join(mkdtempSync(path.join(tmpdir(), 'state-')), 'state.json');
      writeFileSync(file, 'the old content');
    });
    afterEach(() => rmSync(path.dirname(file), { recursive: true }));

    it('replaces the content and the mode, and leaves no draft', async () => {
      await write(file, 'new\n', 0o600);
      assert.deepEqual([readFileSync(file, 'utf8'), statSync(file).mode & 0o777], ['new\n', 0o600]);
      assert.deepEqual(readdirSync(path.dirname(file)), ['state.json']);
    });

    it('keeps the old content if the draft cannot be written', async () => {
      mkdirSync(draftOf(file));
      await assert.rejects(async () => write(file, 'new\n'), { code: 'EISDIR' });
      assert.equal(readFileSync(file, 'utf8'), 'the old content');
    });
  });
}
