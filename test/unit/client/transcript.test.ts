import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { CommitBody } from '../../../src/client/meta/commits/commit-entry.ts';
import type { ReplayPort } from '../../../src/client/meta/replay/cluster-access.ts';
import { Diverged, Transcript } from '../../../src/client/meta/replay/transcript.ts';
import { inheritedCommits } from '../../../src/client/state/commits.ts';
import { IntentLog } from '../../../src/client/state/intent-log.ts';
import { TABLES } from '../../../src/client/state/table.ts';
import { InheritedWrites } from '../../../src/client/state/writes.ts';
import type { CommitResult } from '../../../src/gen/ringfs/v1/namespace.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { HeapMemory } from '../../support/mount/heap-memory.ts';
import { bytes, unlink } from '../../support/namespace/namespace-ops.ts';

type Request = (port: ReplayPort) => unknown;

const RESULT: CommitResult = { index: 7, body: { $case: 'ok', value: { results: [], touched: [] } } };
const step =
  (more: Partial<CommitBody>): Request =>
  (port) =>
    port.submit({ ops: [unlink(1, 'a')], preconditions: [], replayedAt: { sec: 1, nsec: 0 }, ...more });
const lookup =
  (name: string): Request =>
  (port) =>
    port.ask('lookup', { parent: 1, name: bytes(name) });

/** A request, and one with the same name and other arguments. */
const PAIRS: Record<string, [Request, Request]> = {
  'the name of a lookup': [lookup('a'), lookup('b')],
  'the operations of a step': [step({}), step({ ops: [unlink(1, 'b')] })],
  'the preconditions of a step': [
    step({}),
    step({ preconditions: [{ body: { $case: 'inode', value: { ino: 1, version: 2 } } }] }),
  ],
  'the inodes of a swap': [(port) => port.swap(2, 3), (port) => port.swap(2, 4)],
};

/** The worker dies after `request`, or during it. `edit` changes the log for the successor. */
async function successorAfter(request: Request, isInFlight = false, edit?: (log: IntentLog) => void) {
  const components = { memory: new HeapMemory(), timers: new VirtualTimers() };
  const first = new Transcript(IntentLog.create(components));
  const cluster = {
    ask: async () => ({ value: { found: false, leased: false } }),
    swap: () => undefined,
    submit: async ({ recorder }: CommitBody) => {
      recorder!.numbered({ sequence: 1, after: 0 });
      if (!isInFlight) recorder!.ended({ result: RESULT });
      return RESULT;
    },
  };
  first.begin({ places: [], wasBegun: false });
  await request(first.over(cluster as unknown as ReplayPort));
  edit?.(IntentLog.open(components));
  const log = IntentLog.open(components);
  const transcript = new Transcript(log);
  for (const inFlight of inheritedCommits(log, new InheritedWrites(log))) {
    transcript.inheritStep(inFlight, async (recorder) => recorder.ended({ result: RESULT }));
  }
  assert.ok(await transcript.inheritedStart());
  // Each request that reaches this cluster throws a TypeError.
  return transcript.over({} as ReplayPort);
}

describe('the transcript of a reintegration', () => {
  for (const [what, [request, other]] of Object.entries(PAIRS)) {
    for (const isInFlight of what.endsWith('step') ? [false, true] : [false]) {
      it(`compares ${what}${isInFlight ? ' in flight' : ''}`, async () => {
        await request(await successorAfter(request, isInFlight));
        await assert.rejects(async () => await other(await successorAfter(request, isInFlight)), Diverged);
      });
    }
  }

  it('accepts a step whose blocks the successor has uploaded again', async () => {
    const port = await successorAfter(step({ uploadedAt: 3 }));
    assert.equal(((await step({ uploadedAt: 5 })(port)) as CommitResult).index, RESULT.index);
  });

  it('of RingFS 0.3.0 has no digests, and is compared by names', async () => {
    const withoutDigests = (log: IntentLog): void => {
      const table = log[TABLES].of('REPLAY');
      for (const { record, value } of table.inherited()) table.replace(record, { ...value, digest: '' });
    };
    await lookup('a')(await successorAfter(lookup('a'), false, withoutDigests));
    await assert.rejects(
      async () => await step({})(await successorAfter(lookup('a'), false, withoutDigests)),
      Diverged,
    );
  });
});
