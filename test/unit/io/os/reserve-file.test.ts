import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, statfsSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { diskBudget } from '../../../../src/core/space/budget.ts';
import { spaceOf } from '../../../../src/io/os/disk-usage.ts';
import { RESERVE_FILE, ReserveFile } from '../../../../src/io/os/reserve-file.ts';
import { SteppedTimers } from '../../../support/clock/stepped-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

type Phase = Parameters<ReserveFile['check']>[0];

const MIB = 1024 * 1024;
const totalBytes = 128 * MIB;
const { workingBytes, startBytes, reserveFileBytes } = diskBudget(totalBytes);

/** Returns a function that checks with this many free bytes, and returns the size of the file. */
function setUp(
  t: TestContext,
  isStalled = (): boolean => false,
): (freeBytes: number, phase?: Phase) => Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'ringfs-reserve-'));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  let availableBytes = 0;
  const space = async () => ({ totalBytes, availableBytes });
  const reserve = new ReserveFile(
    { timers: new SteppedTimers(), logger: new RecordingLogger(), space, isStalled },
    directory,
  );
  return async (freeBytes, phase = 'running') => {
    availableBytes = freeBytes;
    await reserve.check(phase);
    return statSync(join(directory, RESERVE_FILE), { throwIfNoEntry: false })?.size ?? 0;
  };
}

describe('the reserve file', () => {
  it('exists only while the disk may fill up soon', async (t) => {
    const check = setUp(t);
    assert.equal(await check(2 ** 40), 0);
    assert.equal(await check(100 * MIB), reserveFileBytes);
    assert.equal(await check(2 ** 40), 0);
  });

  it('gives its space when the other program has stopped, and takes back only what is spare', async (t) => {
    const check = setUp(t);
    await check(100 * MIB);
    assert.equal(await check(2 * MIB), reserveFileBytes);
    assert.equal(await check(2 * MIB), startBytes + 2 * MIB);
    assert.equal(await check(workingBytes), startBytes + 2 * MIB);
    assert.equal(await check(workingBytes + 3 * MIB), startBytes + 5 * MIB);
    assert.equal(await check(100 * MIB), reserveFileBytes);
  });

  it('keeps enough for a start, however often the disk is filled', async (t) => {
    const check = setUp(t);
    await check(100 * MIB);
    for (let i = 0; i < 4; i++) await check(0);
    assert.equal(await check(0), startBytes);
    assert.equal(await check(0, 'starting'), 0);
    assert.equal(await check(startBytes, 'stopped'), startBytes);
    assert.equal(await check(workingBytes, 'stopped'), reserveFileBytes);
    assert.equal(await check(0, 'starting'), 0);
  });
});

describe('the reserve file of a server that cannot write', () => {
  it('gives all its space', async (t) => {
    const check = setUp(t, () => true);
    await check(100 * MIB);
    for (let i = 0; i < 2; i++) await check(0);
    assert.equal(await check(0), 0);
  });
});

describe('the space of a file system', () => {
  const counts = { bsize: MIB, blocks: 10, bavail: 2 };

  it('counts in units of f_frsize', async () => {
    assert.deepEqual(await spaceOf({ ...counts, frsize: 512 }, '/'), {
      totalBytes: 5120,
      availableBytes: 1024,
    });
  });

  it('asks for that unit if Node.js does not tell it', async () => {
    assert.equal((await spaceOf(counts, tmpdir())).totalBytes, 10 * statfsSync(tmpdir()).bsize);
  });
});
