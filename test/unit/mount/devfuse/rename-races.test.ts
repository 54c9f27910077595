import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ReplyUpdate } from '../../../../mount/devfuse/attributes/updates.ts';
import { RenameRaces } from '../../../../mount/devfuse/renames/rename-races.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { bytes } from '../../../support/namespace/namespace-ops.ts';

/** Each second, a new thread looks up a name. Returns the LOOKUPs that still hold old names. */
async function holdingLookups(isAnswered: boolean): Promise<number> {
  const timers = new VirtualTimers();
  const races = new RenameRaces(timers);
  const lookups = [];
  for (let thread = 1; thread <= 100; thread++) {
    const entry = { parent: ROOT_INO, name: bytes(`f${thread}`) };
    const reply = { thread, sentMs: timers.nowMs(), isSent: isAnswered } as ReplyUpdate;
    races.told(entry, { ino: 1 + thread, nlink: 1, version: 1 } as Attr, false);
    lookups.push(races.begin(entry, reply));
    await timers.advance(1_000);
  }
  return lookups.filter(({ periods }) => periods.length > 0).length;
}

describe('the recent names of a mount', () => {
  it('are not kept in memory for threads that have ended after a LOOKUP', async () => {
    assert.ok((await holdingLookups(true)) <= 4);
  });

  it('stay with a LOOKUP for as long as it waits', async () => {
    assert.equal(await holdingLookups(false), 100);
  });
});
