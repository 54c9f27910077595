import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { LOOP_DISKS } from '../cluster.ts';
import { untilReplaced } from '../diagnosis.ts';
import type { LoopDisk } from '../faults/loop-disk.ts';
import { handedOver, survive } from '../half-failure.ts';
import type { Scenario, Stage } from '../scenario.ts';

/** A limping disk stands still, and then works for a moment. */
const STILL_MS = 3_000;
const WORKING_MS = 200;

type Victim = 'block node' | 'follower' | 'leader';
/** Begins a fault, and returns a function that ends it. */
type DiskFault = (disk: LoopDisk, stage: Stage) => Promise<() => Promise<void>>;

const hang: DiskFault = async (disk) => {
  await disk.freeze();
  return () => disk.thaw();
};

const limp: DiskFault = async (disk) => {
  let isOver = false;
  const limping = (async () => {
    while (!isOver) {
      await disk.freeze();
      await sleep(STILL_MS);
      await disk.thaw();
      await sleep(WORKING_MS);
    }
  })();
  // The end of the fault reports an error.
  limping.catch(() => undefined);
  return () => {
    isOver = true;
    return limping;
  };
};

/** ext4 recovers from an error only at a mount. The server keeps running meanwhile. */
const untilMountedAgain =
  (fail: (disk: LoopDisk) => void): DiskFault =>
  async (disk, stage) => {
    fail(disk);
    return async () => {
      await disk.unplug();
      await stage.hold(3);
      const strays = readdirSync(disk.directory);
      await disk.mount();
      assert.deepEqual(strays, [], 'the server has written to the bare mount point');
    };
  };

const turnReadOnly = untilMountedAgain((disk) => disk.turnReadOnly());
const die = untilMountedAgain((disk) => disk.shutDown());

async function choose(stage: Stage, victim: Victim): Promise<string> {
  if (victim === 'leader') return await stage.leader();
  return stage.some(victim === 'follower' ? await stage.followers() : stage.rig.blockNodes);
}

/** The fourth node takes the copies of a disk that fails. */
const failingDisk = (name: string, victim: Victim, what: string, fault: DiskFault): Scenario => ({
  name,
  summary: `the disk of ${victim === 'leader' ? 'the' : 'a'} ${victim} ${what}, and later works again`,
  cluster: { ...LOOP_DISKS, blocks: 1 },
  chaos: 'servers',
  marksSpans: true,
  async run(stage) {
    const server = await choose(stage, victim);
    await survive(stage, {
      server,
      part: 'disk',
      what,
      begin: () => fault(stage.rig.disk(server), stage),
      async answered() {
        if (victim === 'leader') await handedOver(stage, server);
        if (fault !== limp) await untilReplaced(stage, server);
      },
    });
  },
});

export const FAILING_DISKS: readonly Scenario[] = [
  failingDisk('hung-block-disk', 'block node', 'hangs', hang),
  failingDisk('hung-follower-disk', 'follower', 'hangs', hang),
  failingDisk('hung-leader-disk', 'leader', 'hangs', hang),
  failingDisk('limping-leader-disk', 'leader', 'stands still for 3 of every 3.2 s', limp),
  failingDisk('read-only-block-disk', 'block node', 'turns read-only', turnReadOnly),
  failingDisk('read-only-leader-disk', 'leader', 'turns read-only', turnReadOnly),
  failingDisk('dead-block-disk', 'block node', 'gives only EIO', die),
  failingDisk('dead-leader-disk', 'leader', 'gives only EIO', die),
];
