import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { DiskState, DiskUse } from '../../../../src/gen/ringfs/v1/health.ts';
import {
  DISK_HUNG_MS,
  DISK_SILENT_MS,
  PROBE_INTERVAL_MS,
  PROBE_RETRY_MS,
  STUCK_PROBES_MAX,
} from '../../../../src/server/disks/limits.ts';
import { WatchedDisk } from '../../../../src/server/disks/watched-disk.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { FakeProbe } from '../../../support/disk/fake-probe.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

/** Its first probe has just ended. `seen` has the condition after each change. */
async function watched() {
  const [probe, timers, logger] = [new FakeProbe(), new VirtualTimers(), new RecordingLogger()];
  const disk = new WatchedDisk({ probe, timers, logger }, '/data');
  const seen: string[] = [];
  disk.onChange(() => seen.push(disk.condition));
  disk.start();
  await timers.advance(0);
  return { probe, timers, logger, disk, seen, health: () => disk.health(DiskUse.BLOCKS) };
}

describe('the watch on a disk', () => {
  it('finds a failed disk while idle, but not a single error', async () => {
    const { probe, timers, logger, disk, seen, health } = await watched();
    probe.failure = 'writes';
    await timers.advance(PROBE_INTERVAL_MS);
    probe.failure = undefined;
    await timers.advance(PROBE_RETRY_MS);
    assert.deepEqual(seen, []);
    probe.failure = 'writes';
    await timers.advance(PROBE_INTERVAL_MS + PROBE_RETRY_MS);
    assert.equal(disk.problem, 'the disk of /data fails (no writes)');
    assert.equal(health().state, DiskState.FAILED);
    await timers.advance(60_000);
    assert.equal(logger.lines.length, 1);
    probe.failure = undefined;
    await timers.advance(PROBE_INTERVAL_MS);
    assert.deepEqual([seen, disk.generation, disk.problem], [['failed', 'working'], 1, undefined]);
  });

  it('finds a hung disk, with one probe', async () => {
    const { probe, timers, logger, disk, seen, health } = await watched();
    probe.freeze();
    await timers.advance(PROBE_INTERVAL_MS + DISK_SILENT_MS);
    assert.deepEqual([disk.condition, health().state], ['silent', DiskState.WORKING]);
    await timers.advance(DISK_HUNG_MS - DISK_SILENT_MS + 7);
    assert.deepEqual([health().state, health().waitingMs], [DiskState.HUNG, DISK_HUNG_MS + 7]);
    assert.ok(logger.has('a disk of this server hangs: it finishes no write'));
    assert.equal(probe.probes, 2);
    probe.thaw();
    await timers.advance(0);
    assert.deepEqual([seen, disk.generation], [['silent', 'hung', 'working'], 0]);
  });

  for (const witness of ['the device', 'a store']) {
    it(`takes a disk for busy while ${witness} finishes writes`, async () => {
      const { probe, timers, disk, seen, health } = await watched();
      probe.freeze();
      probe.writes = undefined;
      for (let second = 0; second < 60; second++) {
        if (witness === 'a store') await disk.track(Promise.resolve(), () => true);
        else probe.writes = second;
        await timers.advance(1_000);
      }
      assert.deepEqual([seen, health().waitingMs], [[], 59_000]);
    });
  }

  it('does not blame the disk for a stall of the process', async () => {
    const { probe, timers, seen, health } = await watched();
    probe.freeze();
    await timers.advance(PROBE_INTERVAL_MS);
    timers.stall(600_000);
    assert.ok(health().waitingMs < 1_000);
    await timers.advance(0);
    assert.deepEqual(seen, []);
  });

  it('finds a write that hangs while the probes pass', async () => {
    const { timers, disk, seen } = await watched();
    const write = deferred();
    const tracked = disk.track(write.promise, () => true);
    await timers.advance(STUCK_PROBES_MAX * PROBE_INTERVAL_MS);
    write.resolve();
    await tracked;
    await timers.advance(PROBE_INTERVAL_MS);
    assert.deepEqual(seen, ['hung', 'working']);
  });

  it('reports the median delay, and a new mount', async () => {
    const { probe, timers, disk, health } = await watched();
    for (const tookMs of [900, 3.4, 2, 700]) {
      probe.tookMs = tookMs;
      await timers.advance(PROBE_INTERVAL_MS);
    }
    assert.equal(health().delayMs, 3);
    probe.mountId = 'second';
    await timers.advance(PROBE_INTERVAL_MS);
    assert.deepEqual([disk.generation, disk.condition], [1, 'working']);
  });

  it('lets a caller wait for a probe that begins later', async () => {
    const { probe, timers, disk } = await watched();
    probe.failure = 'reads';
    let works = false;
    void disk.untilWorking(new AbortController().signal).then(() => (works = true));
    await timers.advance(10_000);
    assert.equal(works, false);
    probe.failure = undefined;
    await timers.until(() => works, 2 * PROBE_INTERVAL_MS, 'the disk works');
  });
});
