import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BlockId } from '../../../../src/base/ids.ts';
import { formOf } from '../../../../src/content/block-form.ts';
import { fragmentsOf } from '../../../../src/content/erasure/fragments.ts';
import { fragmentName } from '../../../../src/core/tiers/names.ts';
import { FragmentScrubPosition } from '../../../../src/gen/ringfs/v1/block.ts';
import { ObjectStoreError } from '../../../../src/ports/object-store.ts';
import { FragmentScrub } from '../../../../src/server/block/tiers/fragment-scrub.ts';
import { LocalFragments } from '../../../../src/server/block/tiers/local-fragments.ts';
import type { TierParts } from '../../../../src/server/block/tiers/parts.ts';
import { Round } from '../../../../src/server/block/tiers/tier-chore.ts';
import { fixedPace } from '../../../support/blocks/fixed-pace.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { ioError } from '../../../support/blocks/segment-fixture.ts';
import { testBlocks } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { MemoryObjectStore } from '../../../support/objects/memory-object-store.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const blocks = testBlocks(2);
const form = { index: 1, nonce: new Uint8Array(8), fragments: [{ node: 'a', index: 1 }] };
const names = blocks.map(({ id }) => fragmentName(id, form, 0));

/** A node with a fragment of each block. Reads of the first one fail with `code`. */
function setUp(code: string) {
  const files = new MemoryObjectStore(
    new Map(blocks.map((block, at) => [names[at]!, fragmentsOf(formOf(block), { data: 2, parity: 1 })[0]!])),
  );
  const get = files.get.bind(files);
  files.get = (name, range) =>
    name === names[0]
      ? Promise.reject(new ObjectStoreError(code, { cause: ioError(code) }))
      : get(name, range);
  const damaged: BlockId[] = [];
  const store = new MemoryBlockStore();
  const fragments = new LocalFragments({
    files,
    store,
    logger: new RecordingLogger(),
    onDamaged: (id) => damaged.push(id),
  });
  const has = async (read: boolean): Promise<readonly boolean[]> =>
    (await fragments.serve({ node: 'a', body: { $case: 'has', value: { names, read } } })).present;
  const scrub = async (): Promise<Round> => {
    const [timers, { signal }] = [new VirtualTimers(), new AbortController()];
    const [scrubPace, logger] = [fixedPace(timers, 1e6), new RecordingLogger()];
    const parts = { files, fragments, local: { store }, scrubPace, timers, logger, signal };
    const plan = new FragmentScrub(parts as unknown as TierParts);
    const round = new Round(signal);
    await timers.resolve(plan.run(round));
    return round;
  };
  return { files, store, damaged, has, scrub };
}

describe('a fragment with a bad sector', () => {
  it('does not count, and does not hide the others', async () => {
    const { damaged, has } = setUp('EIO');
    for (const read of [false, true]) assert.deepEqual(await has(read), [false, true]);
    // A rebuild asks this question, so the answer must not begin another rebuild.
    assert.deepEqual(damaged, []);
  });

  it('is rebuilt when the scrub finds it, and stays until then', async () => {
    const { files, damaged, scrub } = setUp('EIO');
    assert.equal((await scrub()).left, 0);
    assert.deepEqual([damaged, files.objects.size], [[blocks[0]!.id], 2]);
  });

  it('differs from one that cannot be opened for now', async () => {
    const { damaged, has, scrub } = setUp('EMFILE');
    await assert.rejects(has(true), /EMFILE/);
    assert.deepEqual([(await scrub()).left, damaged], [1, []]);
  });
});

describe('the scrub of fragments', () => {
  it('goes on behind its stored position, and begins the next pass at the first fragment', async () => {
    const { store, damaged, scrub } = setUp('EIO');
    await store.setPosition('fragments', FragmentScrubPosition.encode({ after: names[0] }).finish());
    await scrub();
    assert.deepEqual(damaged, []);
    await scrub();
    assert.deepEqual(damaged, [blocks[0]!.id]);
  });
});
