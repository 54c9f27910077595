import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { markDisk } from '../../../../src/daemon/disks/disk-marker.ts';
import { untilDiskFails } from '../../../../src/daemon/disks/disk-node.ts';

describe('the watch of a disk', () => {
  it('ends when another disk is at its path', { timeout: 15_000 }, async (t) => {
    const root = mkdtempSync(path.join(tmpdir(), 'ringfs-disk-'));
    // The timers of the watch do not keep a process alive.
    const alive = setInterval(() => {}, 1_000);
    t.after(() => {
      clearInterval(alive);
      rmSync(root, { recursive: true });
    });
    const [disk, other] = [path.join(root, 'disk'), path.join(root, 'other')];
    for (const each of [disk, other]) mkdirSync(each);
    const { name } = await markDisk(disk, { force: true });
    await markDisk(other, { force: true });
    const failed = untilDiskFails(disk, name);
    renameSync(disk, path.join(root, 'away'));
    renameSync(other, disk);
    assert.match(await failed, /another disk/);
  });
});
