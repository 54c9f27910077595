import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { describe, it } from 'node:test';
import { table } from '../../../src/text/output.ts';
import { guardTerminal, jsonText, withControls } from '../../../src/text/terminal-text.ts';
import { RINGFS_MAIN } from '../../support/processes/test-cluster.ts';

const NAME = 'a\x1b[31m\x9b\u202e\u2066\u200f\rb';
const MASKED = 'a?[31m?????b';

function recorder(isTTY: boolean): { readonly stream: never; readonly written: string[] } {
  const written: string[] = [];
  const write = (data: string | Uint8Array): boolean => written.push(data.toString()) > 0;
  return { stream: { isTTY, write } as never, written };
}

describe('names with control characters', () => {
  it('are masked on a terminal and in errors, and exact for a program', () => {
    for (const terminal of [true, false]) {
      const [out, err] = [recorder(terminal), recorder(false)];
      const streams: Parameters<typeof guardTerminal>[0] & {} = { stdout: out.stream, stderr: err.stream };
      guardTerminal(streams);
      for (const stream of [streams.stdout, streams.stderr]) {
        stream.write(`1\t${NAME}\n`);
        stream.write(withControls('\x1b[K'));
      }
      assert.deepEqual(out.written, [`1\t${terminal ? MASKED : NAME}\n`, '\x1b[K']);
      assert.deepEqual(err.written, [`1\t${MASKED}\n`, '\x1b[K']);
    }
  });

  it('add no line to a table, and keep their value in JSON', () => {
    assert.deepEqual(table(['name'], [[`${NAME}\nc`]]), table(['name'], [[`${MASKED}?c`]]));
    assert.match(jsonText([NAME], 2), /^[\n -~]+$/);
    assert.deepEqual(JSON.parse(jsonText([NAME], 2)), [NAME]);
  });

  it('add no line to the error of a command', () => {
    const name = `${NAME}\nfake`;
    for (const args of [
      ['key', 'rotate', name],
      ['up', '--nodes', name],
    ]) {
      const { stderr } = spawnSync(process.execPath, [RINGFS_MAIN, ...args], { encoding: 'utf8' });
      assert.ok(stderr.includes(`${MASKED}?fake`), stderr);
    }
  });
});
