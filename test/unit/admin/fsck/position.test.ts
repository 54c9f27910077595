import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import type { Census, CopyFinding } from '../../../../src/admin/fsck/census.ts';
import { Fsck, type FsckResult } from '../../../../src/admin/fsck/fsck.ts';
import { FsckPosition, type PositionOptions, SUSPECTS_MAX } from '../../../../src/admin/fsck/position.ts';
import { fromHex, toHex } from '../../../../src/base/bytes.ts';
import { progressShower } from '../../../../src/cli/commands/fsck-output.ts';
import { positionFile } from '../../../../src/cli/commands/fsck-position.ts';
import { ProgressBar } from '../../../../src/text/progress-bar.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { MemoryKvStore } from '../../../support/namespace/memory-kv-store.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import * as ops from '../../../support/namespace/namespace-ops.ts';

const DAY_MS = 86_400_000;
/** A page of a full check has 128 of them. */
const BLOCK_BYTES = 4 * 2 ** 20;

/** A file of 200 blocks, on three nodes. */
class Site {
  readonly fs = new NamespaceFixture();
  readonly clock = new VirtualTimers();
  readonly folder = mkdtempSync(path.join(tmpdir(), 'fsck-'));
  /** In the order of the check. */
  readonly ids = this.write('f', 200);
  /** The copies of the blocks that are not good on all nodes. */
  readonly copies = new Map<string, CopyFinding[]>();
  /** The blocks that the last run has read. */
  read = new Set<string>();

  write(name: string, count: number): string[] {
    const { fs } = this;
    const extents = Array.from({ length: count }, (_, at) =>
      ops.block(at * BLOCK_BYTES, BLOCK_BYTES, `${name}${at}`),
    );
    fs.ok(ops.write(fs.ino(ops.mkfile(1, name)), extents));
    return extents.map(({ blockId }) => toHex(blockId)).sort();
  }

  position(more: Partial<PositionOptions> = {}, name = 'cluster'): FsckPosition {
    const { folder, fs, clock } = this;
    const file = positionFile(path.join(folder, name));
    const options = { subject: 's', index: fs.machine.index, restart: false, ...more };
    return new FsckPosition({ rows: fs.machine.store, clock, file }, options);
  }

  async interruptAfterOnePage(): Promise<void> {
    await assert.rejects(this.run(true), /interrupted/);
  }

  run(isInterrupted = false): Promise<FsckResult> {
    this.read = new Set();
    const take: Census['take'] = async (blocks, question) =>
      blocks.map((block) => {
        if (question === 'verify') this.read.add(toHex(block.id));
        const copies = (this.copies.get(toHex(block.id)) ?? ['good', 'good', 'good']).map((state, at) => ({
          address: `n${at}`,
          state: state === 'corrupt' && question === 'presence' ? 'good' : state,
          owner: true,
        }));
        return { ...block, copies };
      });
    const components: ConstructorParameters<typeof Fsck>[0] = {
      ...{ rows: this.fs.machine.store, sorted: new MemoryKvStore(), damage: new MemoryKvStore() },
      census: { take, nodeCount: 3, forget: () => {} } as unknown as Census,
      position: this.position(),
      stillKnown: async (ids) => ids.map(() => true),
      onProgress: ({ phase }) => assert.ok(!isInterrupted || phase !== 'blocks', 'interrupted'),
    };
    return new Fsck(components, { replicas: 3, verify: true, repair: false }).run();
  }
}

describe('an interrupted fsck', () => {
  it('reads only the rest and the blocks that were written since, after any number of parts', async () => {
    const site = new Site();
    await site.interruptAfterOnePage();
    const added = site.write('g', 20);
    assert.ok(added[0]! < site.ids[100]!);
    await site.interruptAfterOnePage();
    const { sums, readBefore } = await site.run();
    assert.deepEqual([sums.good, readBefore], [220, 128]);
    assert.deepEqual(site.read, new Set([...site.ids.slice(128), ...added]));
  });

  it('reports the damage of the earlier part, and copies that have gone since', async () => {
    const site = new Site();
    site.copies.set(site.ids[0]!, ['good', 'good', 'corrupt']);
    // The third node is absent from the ring, and has a bad copy when it returns.
    site.copies.set(site.ids[1]!, ['good', 'good']);
    await site.interruptAfterOnePage();
    site.copies.set(site.ids[1]!, ['good', 'good', 'corrupt']);
    site.copies.set(site.ids[2]!, ['good', 'good', 'missing']);
    const { sums, nodes } = await site.run();
    assert.deepEqual(
      [sums.degraded, nodes.get('n2')],
      [3, { good: 197, corrupt: 2, missing: 1, unreachable: 0 }],
    );
  });

  it('stores no position beyond the damage that it cannot list', async () => {
    const site = new Site();
    await site.interruptAfterOnePage();
    const page = site.ids.map((id) => ({ id: fromHex(id), length: BLOCK_BYTES }));
    const position = site.position();
    position.note(0, page[9]!.id, []);
    position.note(
      0,
      page[19]!.id,
      Array.from({ length: SUSPECTS_MAX + 1 }, (_, at) => Uint8Array.of(at >> 8, at)),
    );
    site.clock.stall(60_000);
    position.note(0, page[199]!.id, []);
    assert.equal((await site.position().readBefore(0, page)).size, 10);
  });

  it('begins anew for other settings, older metadata, or after days', async () => {
    const site = new Site();
    await site.interruptAfterOnePage();
    for (const other of [{ subject: 't' }, { index: 0 }]) {
      assert.equal(site.position(other).earlier, undefined);
    }
    // Parts that follow each other closely cannot keep the first one alive for ever.
    for (let day = 0; day < 30; day += 2) {
      site.clock.stall(2 * DAY_MS);
      assert.ok(site.position().earlier);
      site.position().note(0, fromHex(site.ids[0]!), []);
    }
    site.clock.stall(1_000);
    assert.equal(site.position().earlier, undefined);
    await site.interruptAfterOnePage();
    site.clock.stall(4 * DAY_MS);
    assert.equal(site.position().earlier, undefined);
  });

  it('begins anew on request, and if its file is damaged or cannot be written', async () => {
    const site = new Site();
    await site.interruptAfterOnePage();
    const file = path.join(site.folder, readdirSync(site.folder)[0]!);
    assert.deepEqual([site.position({ restart: true }).earlier, readdirSync(site.folder)], [undefined, []]);
    for (const text of ['', 'null', '{"subject":"s"}']) {
      writeFileSync(file, text);
      assert.equal(site.position().earlier, undefined);
    }
    site.position({}, 'cluster/below-a-file').note(0, fromHex(site.ids[0]!), []);
  });

  it('estimates its end from the blocks that it reads', (t) => {
    const clock = new VirtualTimers();
    const bar = new ProgressBar();
    const shown = t.mock.method(bar, 'show', () => {});
    const show = progressShower(bar, clock);
    show({ phase: 'blocks', done: 100, total: 1000, bytes: 0, readBefore: 100 });
    clock.stall(30_000);
    show({ phase: 'blocks', done: 510, total: 1000, bytes: 0, readBefore: 500 });
    assert.equal(
      shown.mock.calls[1]!.arguments[2],
      'blocks: 510 of 1000 blocks, 51 % done, about 25 minutes left',
    );
  });
});
