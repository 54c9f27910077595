import assert from 'node:assert/strict';
import { EventEmitter } from 'node:events';
import { describe, it } from 'node:test';
import type { StoreReport } from '../../../../mount/control-socket.ts';
import type { StopOptions } from '../../../../mount/front-end.ts';
import { MountError, type MountErrorCode } from '../../../../mount/mount-point.ts';
import { deferred } from '../../../../src/base/async.ts';
import { FsError } from '../../../../src/base/errno.ts';
import { interruptible } from '../../../../src/client/vfs/wait.ts';
import { DataKeeper, GIVE_UP_AFTER_MS, LEAVE_MS } from '../../../../src/daemon/mount/data-keeper.ts';
import {
  answerCommand,
  DETACHED_WAIT_MS_MAX,
  SESSION_END_MS_MAX,
  stopMount,
} from '../../../../src/daemon/mount/stop-mount.ts';
import { NOTICE_AFTER_MS, STORE_RETRY_MS, untilStored } from '../../../../src/daemon/mount/until-stored.ts';
import { HandTimers, settle } from '../../../support/mount/vfs-fixture.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

function rig(
  refusal?: MountErrorCode,
  others: readonly string[] = [],
  storing = async (): Promise<void> => {},
) {
  const events: string[] = [];
  const timers = new HandTimers();
  const logger = new RecordingLogger();
  let lastFileClosed = (): void => undefined;
  const frontEnd = {
    unmounted: new Promise<void>((resolve) => {
      lastFileClosed = resolve;
    }),
    mountPoints: async () => others,
    stop: async ({ lazy = false, force = false }: StopOptions = {}): Promise<void> => {
      if (force) return void events.push('force');
      if (!lazy && refusal !== undefined) throw new MountError(refusal, 'no');
      events.push(lazy ? 'detach' : 'unmount');
    },
  };
  const vfs = {
    lossCounts: { changes: 0, files: 0 },
    hasDirtyFiles: false,
    syncWaits: true,
    storeAll: (signal?: AbortSignal): Promise<void> => {
      events.push('store');
      return interruptible(storing(), signal);
    },
  };
  const disk = { hasChanges: false, isFull: false };
  const keep = (): string | undefined => {
    if (!disk.hasChanges || disk.isFull) return undefined;
    events.push('keep');
    return '/file';
  };
  const keeper = new DataKeeper(vfs, { isPossible: () => disk.hasChanges, keep }, timers);
  void frontEnd.unmounted.then(() => keeper.unmounted());
  const signals = new EventEmitter();
  const store = (leave?: () => boolean): Promise<StoreReport> =>
    untilStored({
      ask: (request) => keeper.ask(request),
      wake: keeper.givenUp,
      leave,
      timers,
      logger,
      signals,
    });
  const close = async (): Promise<void> => void events.push('close');
  const servesOthers = (): void => void events.push('serves others');
  const stopped = stopMount({ frontEnd, store, keeper, close, servesOthers, timers, logger });
  return { events, timers, logger, stopped, lastFileClosed, keeper, signals, vfs, disk };
}

describe('stopping a mount', () => {
  it('stores the data before and after the unmount, and closes', async () => {
    const { events, stopped } = rig();
    assert.deepEqual(await stopped, { state: 'stored' });
    assert.deepEqual(events, ['store', 'unmount', 'store', 'close']);
  });

  it('gives a command that asks while the clients close the last report', async () => {
    const { stopped, keeper, vfs } = rig();
    await stopped;
    vfs.storeAll = () => Promise.reject(new FsError('EIO', 'the client is closed'));
    assert.deepEqual(await keeper.ask('store'), { state: 'stored' });
  });

  it('stays mounted while the data cannot be stored, and ends once it is', async () => {
    let isFull = true;
    const { events, timers, stopped } = rig(undefined, [], async () => {
      if (isFull) throw new FsError('ENOSPC');
    });
    for (let attempt = 0; attempt < 3; attempt++) {
      await settle();
      timers.advance(STORE_RETRY_MS);
    }
    await settle();
    assert.deepEqual(events, ['store', 'store', 'store', 'store']);
    isFull = false;
    timers.advance(STORE_RETRY_MS);
    assert.deepEqual(await stopped, { state: 'stored' });
    assert.deepEqual(events.slice(-3), ['unmount', 'store', 'close']);
  });

  it('gives the data up at a SIGINT, but not at one that comes with the first signal', async () => {
    const { events, timers, stopped, signals, keeper } = rig(undefined, [], () => deferred().promise);
    signals.emit('SIGINT');
    await settle();
    assert.equal(keeper.isGivenUp, false);
    timers.advance(NOTICE_AFTER_MS);
    signals.emit('SIGINT');
    await settle();
    timers.advance(GIVE_UP_AFTER_MS);
    assert.equal((await stopped).state, 'lost');
    assert.deepEqual(events, ['store', 'store', 'force']);
  });

  it('ends at a command that gives up, also with other mount points', async () => {
    const { events, stopped, keeper } = rig(undefined, ['/mnt/other']);
    await settle();
    assert.deepEqual(await keeper.ask('give-up'), { state: 'stored' });
    assert.deepEqual(await stopped, { state: 'stored' });
    assert.deepEqual(events.slice(-2), ['force', 'close']);
  });

  it('reports data that was dropped between two attempts', async () => {
    let isFull = true;
    const { timers, stopped, vfs } = rig(undefined, [], async () => {
      if (isFull) throw new FsError('ENOSPC');
    });
    await settle();
    vfs.lossCounts.files++;
    isFull = false;
    timers.advance(STORE_RETRY_MS);
    assert.equal((await stopped).state, 'lost');
  });

  it('reports an earlier loss only if no program got an error for it', async () => {
    const stateAfter = async (lossCounts: { changes: number; files: number }): Promise<string> =>
      (
        await new DataKeeper(
          { ...rig().vfs, lossCounts },
          { isPossible: () => false, keep: () => undefined },
          new HandTimers(),
        ).ask('store')
      ).state;
    assert.equal(await stateAfter({ changes: 1, files: 0 }), 'lost');
    assert.equal(await stateAfter({ changes: 0, files: 1 }), 'stored');
  });

  it('closes if another program has unmounted it', async () => {
    const { events, stopped } = rig('not-mounted');
    await stopped;
    assert.deepEqual(events, ['store', 'store', 'close']);
  });

  it('detaches a mount in use, and waits until the last file is closed', async () => {
    const { events, timers, stopped, lastFileClosed, logger } = rig('busy');
    await settle();
    timers.advance(DETACHED_WAIT_MS_MAX - 1);
    await settle();
    assert.deepEqual(events, ['store', 'detach']);
    lastFileClosed();
    await stopped;
    assert.deepEqual(events, ['store', 'detach', 'store', 'close']);
    assert.ok(!logger.lines.some((line) => line.level === 'error'));
  });

  it('closes although programs still use the mount, and logs that', async () => {
    const { events, timers, stopped, logger } = rig('busy');
    await settle();
    timers.advance(DETACHED_WAIT_MS_MAX);
    await stopped;
    assert.deepEqual(events, ['store', 'detach', 'store', 'close']);
    assert.ok(logger.lines.some((line) => line.level === 'error'));
  });

  for (const refusal of [undefined, 'busy', 'not-mounted'] as const) {
    it(`stays for other mounts of the file system: ${refusal ?? 'not in use'}`, async () => {
      const { events, timers, stopped, lastFileClosed, logger } = rig(refusal, ['/mnt/other']);
      await settle();
      timers.advance(10 * DETACHED_WAIT_MS_MAX);
      await settle();
      assert.equal(events.at(-1), 'serves others');
      assert.ok(logger.lines.some(({ fields }) => 'mountPoints' in fields));
      lastFileClosed();
      await stopped;
      assert.equal(events.at(-1), 'close');
    });
  }

  it('fails without closing anything if unmounting fails for another reason', async () => {
    const { events, stopped } = rig('failed');
    await assert.rejects(stopped, { code: 'failed' });
    assert.deepEqual(events, ['store']);
  });
});

describe('stopping a mount whose servers are away', () => {
  const away = (): Promise<void> => Promise.reject(new FsError('ETIMEDOUT'));
  const KEPT = { state: 'kept', reason: 'the servers do not answer', file: '/file' };

  it('keeps the closed files on the local disk, but only after the unmount', async () => {
    const { events, stopped, disk, vfs, lastFileClosed } = rig('busy', [], away);
    disk.hasChanges = true;
    await settle();
    assert.deepEqual([events, vfs.syncWaits], [['store', 'detach'], false]);
    lastFileClosed();
    assert.deepEqual(await stopped, KEPT);
    assert.deepEqual(events, ['store', 'detach', 'keep']);
  });

  it('lets syncfs wait again if no unmount follows, and keeps the files after a later one', async () => {
    const { timers, stopped, disk, vfs, lastFileClosed } = rig(undefined, ['/mnt/other'], away);
    disk.hasChanges = true;
    await settle();
    timers.advance(LEAVE_MS);
    assert.equal(vfs.syncWaits, true);
    lastFileClosed();
    assert.deepEqual(await stopped, KEPT);
  });

  it('stays mounted while an open file has unsent writes, and reports them lost if given up', async () => {
    const { events, stopped, disk, vfs, keeper } = rig(undefined, [], away);
    disk.hasChanges = vfs.hasDirtyFiles = true;
    assert.equal('leaves' in (await keeper.ask('leave')), false);
    await settle();
    assert.deepEqual(new Set(events), new Set(['store']));
    await keeper.ask('give-up');
    assert.deepEqual(await stopped, { ...KEPT, state: 'lost' });
  });

  it('goes on trying if the local disk is full', async () => {
    let storing = away;
    const { timers, stopped, disk, lastFileClosed } = rig('busy', [], () => storing());
    disk.hasChanges = disk.isFull = true;
    await settle();
    lastFileClosed();
    await settle();
    storing = async () => {};
    timers.advance(STORE_RETRY_MS);
    assert.deepEqual(await stopped, { state: 'stored' });
  });
});

describe('the answer to a command', () => {
  async function asking(hasEnded: boolean, report: StoreReport = { state: 'stored' }) {
    const [timers, stopped] = [new HandTimers(), deferred()];
    const parts = { frontEnd: { hasEnded: async () => hasEnded }, keeper: { ask: async () => report } };
    const answer = answerCommand({ ...parts, stopped: stopped.promise, timers }, 'store');
    const state = async () => (await Promise.race([answer, settle()]))?.state;
    return { timers, stopped, state, first: await state() };
  }

  it('waits after the last unmount until the session has ended', async () => {
    const { first, stopped, state } = await asking(true);
    stopped.resolve();
    assert.deepEqual([first, await state()], [undefined, 'stored']);
  });

  it('comes even if the session cannot be ended', async () => {
    const { first, timers, state } = await asking(true);
    timers.advance(SESSION_END_MS_MAX);
    assert.deepEqual([first, await state()], [undefined, 'stored']);
  });

  it('comes at once from a process that stays', async () => {
    assert.equal((await asking(false)).first, 'stored');
    assert.equal((await asking(true, { state: 'pending', reason: 'full' })).first, 'pending');
  });
});
