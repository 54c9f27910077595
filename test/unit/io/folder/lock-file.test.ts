import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it, mock } from 'node:test';
import { LockHeld, lockFile } from '../../../../src/io/folder/lock-file.ts';
import { startTicksOf } from '../../../../src/io/os/process-state.ts';

const folder = fs.mkdtempSync(path.join(tmpdir(), 'ringfs-lock-'));
after(() => fs.rmSync(folder, { recursive: true }));

const OWN = process.pid;
const RIVAL = process.ppid;
const lineOf = (pid: number): string => `${pid} ${startTicksOf(pid)}\n`;
/** An earlier process with the same number. */
const DEAD = `${OWN} ${startTicksOf(OWN) + 1}\n`;

/** Whether the process `pid` gets the lock. */
function takes(pid: number, file: string): boolean {
  Object.defineProperty(process, 'pid', { value: pid });
  try {
    lockFile(file);
    return true;
  } catch (error) {
    if (!(error instanceof LockHeld)) throw error;
    return false;
  } finally {
    Object.defineProperty(process, 'pid', { value: OWN });
  }
}

/** The rival tries before file call `step` of this process. Undefined if there are fewer calls. */
function winners(file: string, step: number): number[] | undefined {
  let calls = 0;
  let rivalWon: boolean | undefined;
  for (const name of ['readFileSync', 'writeFileSync', 'rmSync', 'openSync', 'writeSync'] as const) {
    const original = fs[name] as (...args: unknown[]) => unknown;
    mock.method(fs, name, (...args: unknown[]) => {
      if (calls++ === step) rivalWon = takes(RIVAL, file);
      return original(...args);
    });
  }
  syncBuiltinESMExports();
  try {
    const own = takes(OWN, file) ? [OWN] : [];
    return rivalWon === undefined ? undefined : [...own, ...(rivalWon ? [RIVAL] : [])];
  } finally {
    mock.restoreAll();
    syncBuiltinESMExports();
  }
}

describe('a lock file', () => {
  const leftovers = { 'no file': undefined, 'a dead holder': DEAD, 'a cut line': DEAD.slice(0, -1) };
  for (const [name, leftover] of Object.entries(leftovers)) {
    it(`goes to one of two processes that find ${name}`, () => {
      for (let step = 0; ; step++) {
        const file = path.join(folder, `${name} ${step}`);
        if (leftover !== undefined) fs.writeFileSync(file, leftover);
        const found = winners(file, step);
        if (found === undefined) return assert.equal(fs.readFileSync(file, 'utf8'), lineOf(OWN));
        assert.equal(found.length, 1, `the rival comes before call ${step}`);
        assert.ok(fs.readFileSync(file, 'utf8').startsWith(lineOf(found[0]!)));
      }
    });
  }

  it('replaces a leftover that it must not write to', () => {
    const [readOnly, link, target] = ['read-only', 'link', 'target'].map((name) => path.join(folder, name));
    fs.writeFileSync(readOnly!, DEAD, { mode: 0o444 });
    fs.writeFileSync(target!, 'kept');
    fs.symlinkSync(target!, link!);
    for (const file of [readOnly!, link!]) {
      lockFile(file)();
      assert.ok(!fs.existsSync(file));
    }
    assert.equal(fs.readFileSync(target!, 'utf8'), 'kept');
  });
});
