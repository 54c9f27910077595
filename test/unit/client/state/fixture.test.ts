import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { F_WRLCK, O_WRONLY } from '../../../../src/base/posix.ts';
import { abandonedChanges } from '../../../../src/client/meta/write-behind/log/abandoned-changes.ts';
import { IntentLog } from '../../../../src/client/state/intent-log.ts';
import { RecordStore } from '../../../../src/client/state/record-store.ts';
import { SessionRecords } from '../../../../src/client/state/session.ts';
import { TABLES } from '../../../../src/client/state/table.ts';
import { keptBlocks } from '../../../../src/content/block-upload.ts';
import { Stage } from '../../../sim/takeover/stories.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { HeapMemory } from '../../../support/mount/heap-memory.ts';
import { text } from '../../../support/mount/vfs-fixture.ts';

/** The regions of a log in version 1 of the format, as JSON. Never write it anew. */
const FIXTURE = path.resolve(import.meta.dirname, '../../../../../test/fixtures/intents-1.json.gz');
const LARGE = 'in its blocks, '.repeat(10);

/** A closed file and its rename are pending. An open file has a lock and an unflushed append. */
async function leaveWork(stage: Stage): Promise<void> {
  await stage.begin();
  const log = await stage.open('log');
  await log.lock('write');
  await stage.put('draft', LARGE);
  await stage.rename('draft', 'saved');
  await log.append(' unflushed');
}

describe('an intent log', () => {
  it('of a mount that no worker continues brings the closed files to the next mount', async () => {
    const stage = new Stage();
    const run = async () => {
      await leaveWork(stage);
      stage.mount.kill(3_600_000);
      const { unsent, wasBegun } = abandonedChanges(stage.mount.readLog())!;
      const { meta } = await stage.scene.mount('next');
      const keep = (contents: readonly Uint8Array[]) =>
        keptBlocks({ meta, blocks: stage.scene.blocks }, 0, () => contents);
      await meta.adopt(unsent, { isOldEpoch: false, wasBegun, keep });
      return await stage.files();
    };
    assert.deepEqual(await stage.scene.cluster.timers.resolve(run()), {
      log: 'log',
      old: 'old',
      saved: LARGE,
    });
  });

  it('of 0.4.0 is taken over with a record of an exposed directory', () => {
    const store = { memory: new HeapMemory(), timers: new VirtualTimers() };
    IntentLog.create(store)[TABLES].of('EXPOSED').add({ ino: 3, parent: 2 });
    assert.deepEqual(
      RecordStore.open(store)
        .records()
        .map(({ kind }) => kind),
      [40],
    );
    assert.ok(IntentLog.open(store).isInherited);
  });

  it('of version 1 is read whole', () => {
    const memory = new HeapMemory();
    const regions: Record<string, string> = JSON.parse(gunzipSync(fs.readFileSync(FIXTURE)).toString());
    for (const [name, bytes] of Object.entries(regions)) {
      memory.regions.set(name, new Uint8Array(Buffer.from(bytes, 'base64')));
    }
    const log = IntentLog.open({ memory, timers: new VirtualTimers() });
    const changes = abandonedChanges(log)!.unsent.batches.flatMap((batch) => batch.changes);
    assert.deepEqual(
      [...new Set(changes.flatMap(({ ops }) => ops.map(({ body }) => body?.$case)))],
      ['makeNode', 'writeExtents', 'rename'],
    );
    assert.equal(text(Buffer.concat(changes.flatMap(({ blocks }) => blocks))), LARGE.slice(0, 128));
    const writes = log[TABLES].of('WRITE');
    const append = writes.inherited().at(-1)!;
    assert.deepEqual([append.value.offset, text(writes.payloadOf(append.record))], [undefined, ' unflushed']);
    const [handle] = log[TABLES].of('HANDLE').inherited();
    assert.deepEqual([handle!.value.ino, handle!.value.flags], [append.value.ino, O_WRONLY]);
    const [owner] = log[TABLES].of('LOCK_OWNER').inherited();
    assert.deepEqual(
      [owner!.value.handles, owner!.value.held.map(({ type }) => type)],
      [[handle!.value.handle], [F_WRLCK]],
    );
    assert.deepEqual(log[TABLES].of('DELEGATED_LOCKS').inherited()[0]?.value.held, owner!.value.held);
    const { nonce, nextSequence } = new SessionRecords(log).inherited();
    assert.ok(nonce.length === 16 && nextSequence > 1);
  });
});
