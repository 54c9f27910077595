import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { blockKey } from '../../../../src/core/namespace/keys.ts';
import { LEVEL } from '../../../../src/core/namespace/level.ts';
import { BLOCK } from '../../../../src/core/namespace/rows.ts';
import { readForms, readTiers } from '../../../../src/core/namespace/tiers/read.ts';
import { dueBelow } from '../../../../src/core/tiers/tier.ts';
import { BlockNodeMode, type Command } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { type Form, type FormChange, type Tier, TierMode } from '../../../../src/gen/ringfs/v1/tiers.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import { blockId, mkfile, truncate, write } from '../../../support/namespace/namespace-ops.ts';

const ID = blockId('x');
const EXTENT = {
  offset: 0,
  length: 100,
  blockId: ID,
  blockOffset: 0,
  blockLength: 100,
  inline: new Uint8Array(),
};
const BUCKET: Tier = {
  id: 0,
  name: 'cold',
  bucket: { name: 'b', prefix: '', endpoint: '', region: 'r', profile: '' },
  code: undefined,
  afterSeconds: 0,
  writeThrough: false,
  mode: TierMode.UNSPECIFIED,
  modeSince: 0,
  use: undefined,
};

/** One file with the block ID, and one tier. */
class Scene {
  readonly fs = new NamespaceFixture();
  readonly file = this.fs.ino(mkfile(1, 'f'));
  #nonces = 0;

  constructor(tier: Partial<Tier> = {}) {
    this.apply({ $case: 'raiseLevel', value: { level: LEVEL.tiers } });
    this.apply({ $case: 'setTier', value: { ...BUCKET, ...tier } });
    this.fs.ok(write(this.file, [EXTENT]));
  }

  get index(): number {
    return this.fs.machine.index;
  }

  apply(body: Command['body']) {
    return this.fs.machine.apply({ body });
  }

  form(more: Partial<Form> = {}): Form {
    const nonce = new Uint8Array(8).fill(++this.#nonces);
    return {
      tier: 1,
      index: this.index,
      nonce,
      length: 100,
      size: 116,
      dataFragments: 0,
      fragments: [],
      ...more,
    };
  }

  /** Returns whether the change was made. */
  change(change: Partial<FormChange>): boolean {
    const whole = {
      blockId: ID,
      before: undefined,
      after: undefined,
      uploadedAt: 0,
      ofPut: false,
      ...change,
    };
    return this.apply({ $case: 'changeForms', value: { changes: [whole] } }).value === 1;
  }

  setMode(mode: TierMode): void {
    this.apply({ $case: 'setTier', value: { ...BUCKET, id: 1, mode } });
  }

  mark(): void {
    const { condemnedAt } = BLOCK.decode(this.fs.machine.store.getSync(blockKey(ID))!);
    assert.equal(
      this.apply({ $case: 'markBlocks', value: { blocks: [{ blockId: ID, condemnedAt }] } }).value,
      1,
    );
  }

  /** Forms and dead forms, after a check of all rows. */
  async counts(): Promise<(number | undefined)[]> {
    assert.deepEqual((await namespaceFindings(this.fs.machine.store)).findings, []);
    const { use } = (await readTiers(this.fs.machine.store)).tiers[0]!;
    return [use?.forms, use?.deadForms];
  }
}

describe('the form of a block', () => {
  it('outlasts changes of its references, and dies with the mark', async () => {
    const scene = new Scene();
    const form = scene.form();
    assert.ok(scene.change({ after: form }));
    scene.fs.ok(truncate(scene.file, 0));
    scene.fs.ok(write(scene.file, [EXTENT]));
    scene.fs.ok(truncate(scene.file, 0));
    assert.deepEqual(await readForms(scene.fs.machine.store, [ID]), [form]);
    scene.mark();
    assert.deepEqual(await scene.counts(), [0, 1]);
  });

  it('never gets a name that is dead, deleted or below the floor', async () => {
    const scene = new Scene();
    const [first, second] = [scene.form(), scene.form()];
    assert.ok(scene.change({ after: first }));
    const next = scene.form();
    assert.ok(scene.change({ before: first, after: next }));
    assert.ok(!scene.change({ before: next, after: first }));
    scene.apply({
      $case: 'forgetForms',
      value: { forms: [{ blockId: ID, form: first, live: false, replacesCopies: false }] },
    });
    assert.ok(
      !scene.change({ before: next, after: first }) && !scene.change({ before: next, after: second }),
    );
    const late = scene.form();
    scene.apply({ $case: 'tickTiers', value: { sec: 1, floor: Number.MAX_SAFE_INTEGER } });
    assert.ok(!scene.change({ before: next, after: late }));
    assert.deepEqual(await scene.counts(), [1, 3]);
  });

  it('that loses against another one is dead, also if both changes arrive twice', async () => {
    const scene = new Scene();
    const [winner, loser] = [scene.form(), scene.form()];
    assert.deepEqual(
      [winner, loser, winner, loser].map((after) => scene.change({ after })),
      [true, false, false, false],
    );
    assert.ok(!scene.change({ before: winner, after: loser }));
    assert.deepEqual(await readForms(scene.fs.machine.store, [ID]), [winner]);
    assert.deepEqual(await scene.counts(), [1, 1]);
  });

  it('of a put takes the mark of its block away, and leaves the fence', async () => {
    const scene = new Scene({ writeThrough: true });
    scene.fs.ok(truncate(scene.file, 0));
    scene.mark();
    const markedAt = scene.index;
    assert.ok(!scene.change({ after: scene.form() }) && scene.change({ after: scene.form(), ofPut: true }));
    assert.equal(
      scene.apply({ $case: 'dropBlocks', value: { blocks: [{ blockId: ID, markedAt }] } }).value,
      0,
    );
    const commit = (uploadedAt: number) =>
      scene.fs.commit([write(scene.file, [EXTENT])], { uploadedAt }).result.body?.$case;
    assert.deepEqual([commit(markedAt - 1), commit(markedAt)], ['missingBlocks', 'ok']);
    assert.deepEqual(await scene.counts(), [1, 1]);
  });

  it('goes only for copies that were put since the last drain began', async () => {
    const scene = new Scene();
    const before = scene.form();
    scene.change({ after: before });
    assert.ok(!scene.change({ before, uploadedAt: scene.index }));
    scene.setMode(TierMode.DRAINING);
    const uploadedAt = scene.index;
    assert.ok(!scene.change({ before, after: scene.form() }));
    scene.setMode(TierMode.UNSPECIFIED);
    scene.setMode(TierMode.DRAINING);
    assert.equal(scene.apply({ $case: 'removeTier', value: { id: 1 } }).result.body?.$case, 'rejected');
    assert.ok(!scene.change({ before, uploadedAt }) && scene.change({ before, uploadedAt: scene.index }));
    assert.deepEqual(await scene.counts(), [0, 2]);
  });

  it('of a code has all its fragments, on different nodes that take blocks', async () => {
    const scene = new Scene({ bucket: undefined, code: { data: 2, parity: 1 } });
    for (const id of 'abcd') {
      const node = { id, address: `${id}:1`, capacityBytes: 1, usedBytes: 0, virtualNodes: 1 };
      scene.apply({ $case: 'registerBlockNode', value: { node } });
    }
    scene.apply({ $case: 'setBlockNodeMode', value: { id: 'd', mode: BlockNodeMode.DRAINING } });
    const on = (nodes: string) =>
      scene.change({
        after: scene.form({
          dataFragments: 2,
          fragments: [...nodes].map((node) => ({ node, index: scene.index })),
        }),
      });
    assert.deepEqual(['ab', 'aba', 'abd', 'abe', 'abc'].map(on), [false, false, false, false, true]);
    assert.deepEqual(await scene.counts(), [1, 2]);
  });
});

describe('the age of a tier', () => {
  it('becomes a log index that is at least so old, from few times', async () => {
    const scene = new Scene({ afterSeconds: 1_600 });
    const indexAt = new Map<number, number>();
    for (let sec = 0; sec <= 5_000; sec += 50) {
      scene.apply({ $case: 'tickTiers', value: { sec, floor: 0 } });
      indexAt.set(scene.index, sec);
      const row = await readTiers(scene.fs.machine.store);
      const age = sec - (indexAt.get(dueBelow(row, sec)) ?? Number.NEGATIVE_INFINITY);
      assert.ok(
        row.times.length <= 18 && age >= 1_600 && (sec < 1_600 || age <= 1_700),
        `${age} s at ${sec}`,
      );
    }
  });
});
