import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { TooManyDeletions } from '../../../src/sync/sync.ts';
import { WatchLoop } from '../../../src/sync/watch-loop.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';

interface Watching {
  readonly timers: VirtualTimers;
  readonly loop: WatchLoop<{ problems: [] }>;
  readonly said: string[];
}

/** Each sync throws what `failure` returns. */
function watching(t: TestContext, failure: () => Error | undefined): Watching {
  const timers = new VirtualTimers();
  const said: string[] = [];
  const loop = new WatchLoop<{ problems: [] }>(
    {
      sync: async () => {
        const error = failure();
        if (error !== undefined) throw error;
        return { problems: [] };
      },
      remoteChanges: () => {
        throw new Error('no server answers');
      },
      watchLocal: async () => ({ complete: true }),
    },
    timers,
    {
      onResult: (_, resumed) => said.push(resumed ? 'resumed' : 'synced'),
      onFailure: ({ message }) => said.push(message),
      onWarning: assert.fail,
    },
  );
  const stop = new AbortController();
  const running = loop.run(stop.signal);
  t.after(async () => {
    stop.abort();
    await running;
  });
  return { timers, loop, said };
}

describe('a watched folder', () => {
  it('says once that a guard has tripped, and goes on by itself when the cause is gone', async (t) => {
    let failure: Error | undefined = new TooManyDeletions('remote', 8, 12);
    const { timers, said } = watching(t, () => failure);
    await timers.advance(60_000);
    assert.deepEqual(said, ['8 of 12 files would be deleted in the cluster']);
    failure = undefined;
    await timers.advance(60_000);
    assert.deepEqual(said.slice(1), ['resumed']);
  });

  it('is synced every few seconds while a file changes all the time', async (t) => {
    const { timers, loop, said } = watching(t, () => undefined);
    for (let tenths = 0; tenths < 100; tenths++) {
      await timers.advance(100);
      loop.changed();
    }
    assert.ok(said.length >= 4 && said.length <= 6, `${said.length} syncs in ten seconds`);
  });
});
