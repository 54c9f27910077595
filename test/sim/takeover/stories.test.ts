import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { FsError } from '../../../src/base/errno.ts';
import { MetaClient } from '../../../src/client/meta/meta-client.ts';
import type { Progress } from '../../../src/client/meta/write-behind/log/pending-batch.ts';
import { WriteBehind } from '../../../src/client/meta/write-behind/write-behind.ts';
import { BatchRecords } from '../../../src/client/state/batches.ts';
import { OpenHandle } from '../../../src/client/vfs/open-handle.ts';
import type { BlockService } from '../../../src/ports/block-service.ts';
import { forgets, play } from './play.ts';
import { STORIES, type Story } from './stories.ts';

async function killEverywhere(story: Story, events: number): Promise<void> {
  for (let at = 1; at <= events; at += story.stride ?? 1) await play(story, at);
}

const { append, setProgress } = BatchRecords.prototype;
type Append = Parameters<typeof append>;

const MISTAKES: [string, keyof typeof STORIES, (t: TestContext) => unknown][] = [
  [
    'a reply comes before its record',
    'saves and appends',
    (t) => {
      const late = new Map<BatchRecords, Append[]>();
      t.mock.method(BatchRecords.prototype, 'append', function (this: BatchRecords, ...args: Append) {
        late.set(this, [...(late.get(this) ?? []), args]);
      });
      t.mock.method(BatchRecords.prototype, 'setProgress', function (this: BatchRecords, progress: Progress) {
        for (const args of late.get(this)?.splice(0) ?? []) append.apply(this, args);
        setProgress.call(this, progress);
      });
    },
  ],
  ['an effect lacks the number of its request', 'saves and appends', forgets('RESULT')],
  ['sequence numbers begin at 1 again', 'saves and appends', forgets('WINDOW')],
  ['a commit in flight is forgotten', 'saves and appends', forgets('COMMIT')],
  [
    'a write is freed before its batch is applied',
    'saves and appends',
    (t) =>
      t.mock.method(
        BatchRecords.prototype,
        'append',
        function (this: BatchRecords, ...[change, reliesOn, purpose]: Append) {
          const slices = purpose?.slices?.map(({ records }) => ({ records, op: undefined })) ?? [];
          append.call(this, change, reliesOn, { ...purpose, slices });
        },
      ),
  ],
  [
    'delegations are returned before their locks',
    'a lock under a delegation',
    (t) => {
      const { takeOver } = WriteBehind.prototype;
      t.mock.method(WriteBehind.prototype, 'takeOver', function (this: WriteBehind) {
        void this.log.giveBack('all');
        takeOver.call(this);
      });
    },
  ],
  ['a lock owner is forgotten', 'a wait for a lock', forgets('LOCK_OWNER')],
  ['a lost lock is forgotten', 'a lost lock', forgets('LOST_TENURES')],
  [
    'an error is forgotten',
    'a failed write-back',
    (t) => {
      const { fail } = OpenHandle.prototype;
      t.mock.method(OpenHandle.prototype, 'fail', function (this: OpenHandle, error: FsError) {
        fail.call(this, error);
        this.saved.errno = 0;
      });
    },
  ],
  [
    'an unlinked file is forgotten',
    'an unlinked file',
    (t) => {
      const { takeOver } = MetaClient.prototype;
      t.mock.method(MetaClient.prototype, 'takeOver', function (this: MetaClient, blocks: BlockService) {
        this.setOpenInodesProbe(async () => []);
        return takeOver.call(this, blocks);
      });
    },
  ],
  ['a renumbering is forgotten', 'a reintegration in a new session', forgets('SWAP')],
  ['a reintegration starts over', 'a reintegration', forgets('REPLAY')],
];

describe('a kill after any record, send or reply', () => {
  for (const [name, story] of Object.entries(STORIES)) {
    it(`changes nothing for ${name}`, async () => {
      const events = await play(story, 0);
      assert.ok(events > 10, `${events} events`);
      await killEverywhere(story, events);
    });
  }

  for (const name of ['saves and appends', 'a lock under a delegation'] as const) {
    it(`changes nothing for ${name}, if the successor does not write behind`, async () => {
      const story: Story = {
        ...STORIES[name],
        stride: 5,
        play(stage) {
          stage.mount.turnsSynchronous = true;
          return STORIES[name].play(stage);
        },
      };
      await killEverywhere(story, await play(story, 0));
    });
  }

  for (const [name, story, plant] of MISTAKES) {
    it(`shows if ${name}`, async (t) => {
      plant(t);
      await assert.rejects(killEverywhere(STORIES[story], await play(STORIES[story], 0)));
    });
  }
});
