import assert from 'node:assert/strict';
import { it } from 'node:test';
import { deferred } from '../../../src/base/async.ts';
import { BULK_BYTES_MIN } from '../../../src/base/limits.ts';
import { PASSING_TRANSFERS_MAX, TransferSemaphore } from '../../../src/client/blocks/transfer-semaphore.ts';
import { Deadline } from '../../../src/client/deadline.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';

it('a bounded number of small transfers passes bulk transfers, also after failures', async () => {
  const timers = new VirtualTimers();
  const semaphore = new TransferSemaphore(2);
  /** The numbers of bulk and of small transfers that begin before the first one ends. */
  const begun = async (bulk: number, small: number) => {
    const [link, counts] = [deferred(), [0, 0]];
    const transfers = Array.from({ length: bulk + small }, (_, i) => {
      const bytes = i < bulk ? BULK_BYTES_MIN : BULK_BYTES_MIN - 1;
      return semaphore.run({ units: 1, bytes, deadline: new Deadline(timers, 1_000, 'a transfer') }, () => {
        counts[i < bulk ? 0 : 1]!++;
        return link.promise;
      });
    });
    await timers.advance(1);
    const early = [...counts];
    link.reject(new Error('the link is down'));
    await Promise.allSettled(transfers);
    assert.deepEqual(counts, [bulk, small]);
    return early;
  };
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await begun(5, 50), [2, PASSING_TRANSFERS_MAX]);
    assert.deepEqual(await begun(0, 50), [0, 2]);
  }
});
