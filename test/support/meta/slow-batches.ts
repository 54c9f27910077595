import type { TestContext } from 'node:test';
import { BatchPace } from '../../../src/client/meta/write-behind/log/batch-pace.ts';

/** Until the end of the test, each change stays pending as long as one behind a slow batch does. */
export function slowBatches(t: TestContext): void {
  t.mock.getter(BatchPace.prototype, 'nextMs', () => Number.POSITIVE_INFINITY);
}
