import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { describe, it } from 'node:test';
import { writeDumpFile } from '../../../src/daemon/maintenance/dump-file.ts';
import { cliError } from '../../support/cli/cli-errors.ts';

/** A dump that has written `start`, and waits for the end of `rest`. */
async function begin(file: string, start: string): Promise<{ rest: PassThrough; done: Promise<number> }> {
  const rest = new PassThrough();
  let onStart = (): void => {};
  const started = new Promise<void>((resolve) => {
    onStart = resolve;
  });
  async function* pieces(): AsyncGenerator<Uint8Array> {
    yield Buffer.from(start);
    onStart();
    yield* rest;
  }
  const done = writeDumpFile(file, pieces());
  await started;
  return { rest, done };
}

describe('two dumps to one file at the same time', () => {
  it('leave the whole content of the one that succeeds', async (t) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-dump-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const file = path.join(folder, 'meta.dump');
    const first = await begin(file, 'aaaa');
    const second = await begin(file, 'b');
    first.rest.end('aaaa');
    await assert.rejects(first.done, cliError(/another command/));
    second.rest.end('b');
    await second.done;
    assert.equal(readFileSync(file, 'utf8'), 'bb');
    assert.deepEqual(readdirSync(folder), ['meta.dump']);
  });
});
