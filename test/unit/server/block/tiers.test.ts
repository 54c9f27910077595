import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { tierRisks } from '../../../../src/admin/health/tier-report.ts';
import { hashBlock } from '../../../../src/content/block-hash.ts';
import { readDescent } from '../../../../src/core/namespace/descent.ts';
import { readTiers } from '../../../../src/core/namespace/tiers/read.ts';
import { FormState, type Tier, TierMode } from '../../../../src/gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../../src/ports/object-store.ts';
import { CLAIM_INTERVAL_MS, RETRY_INTERVAL_MS } from '../../../../src/server/block/tiers/limits.ts';
import { testBlock } from '../../../support/blocks/test-blocks.ts';
import { BUCKET, TierSite } from '../../../support/blocks/tier-site.ts';
import { MemoryObjectStore } from '../../../support/objects/memory-object-store.ts';
import { releasedBucket, releasedFile, releasedRows } from '../../../support/releases/tier-files.ts';

const [ONE, TWO, THREE] = [testBlock(1, 500), testBlock(2, 500), testBlock(3, 500)];
/** By then the copies of a converted block are gone, and the sweep has run. */
const SETTLE_SECONDS = 20;
const CLAIM_SECONDS = CLAIM_INTERVAL_MS / 1000 + 2;

async function siteWith(tier: Partial<Tier>, names?: string[]): Promise<TierSite> {
  const site = new TierSite(names);
  await site.addTier(tier);
  await site.write(ONE);
  return site;
}

const takeOver = (site: TierSite, dryRun = false) =>
  site.call({ $case: 'takeOver', value: { tier: 1, dryRun } });

describe('a copy of a cluster', () => {
  for (const [kind, name, epoch, reason] of [
    ['a dump on a spare server', 'spare', 'drill', /a restore or a recovery/],
    ['a dump at the same address', 'a', 'drill', /a restore or a recovery/],
    ['a clone at another address', 'spare', '', /other addresses/],
    ['an older image at the same address', 'a', '', /disks are older/],
  ] as const) {
    it(`only reads the bucket, however long its log grows: ${kind}`, async () => {
      const original = await siteWith({ writeThrough: true });
      const copy = original.copy(name, epoch);
      await original.write(TWO);
      await original.pass(CLAIM_SECONDS);
      const before = new Map(original.bucket.objects);
      copy.machine.skipIndexes(1_000_000);
      await copy.pass(SETTLE_SECONDS);
      assert.match(copy.work.problem, reason);
      await copy.put(THREE);
      await copy.setTier({ mode: TierMode.DRAINING });
      await copy.pass(SETTLE_SECONDS);
      assert.deepEqual([copy.ring.holders(ONE), copy.ring.holders(THREE)], [[name], [name]]);
      await assert.rejects(copy.ring.timers.resolve(copy.tiers.erase()), reason);
      assert.deepEqual(original.bucket.objects, before);
      assert.equal(original.work.problem, '');
    });
  }

  for (const epoch of ['restored', '']) {
    it(`changes the bucket after a take-over, and the former owner does not: ${epoch || 'moved'}`, async () => {
      const former = await siteWith({ writeThrough: true });
      const copy = former.copy('spare', epoch);
      await copy.pass(2);
      assert.equal((await takeOver(copy, true)).formerOwner, 'the cluster at a:1');
      assert.match(copy.work.problem, /ringfs tier take-over cold$/);
      await takeOver(copy);
      await copy.put(TWO);
      await former.setTier({ mode: TierMode.DRAINING });
      await former.pass(SETTLE_SECONDS);
      assert.deepEqual([copy.work.problem, copy.formNames.length], ['', 2]);
      assert.match(former.work.problem, /only reads/);
    });
  }

  it('is no owner a few seconds after the original has changed the bucket', async () => {
    const original = await siteWith({ writeThrough: true });
    await original.pass(SETTLE_SECONDS);
    const image = original.copy('a');
    await original.write(TWO);
    await original.pass(RETRY_INTERVAL_MS / 1000 + 1);
    await image.pass(2);
    assert.match(image.work.problem, /disks are older/);
  });

  it('is no owner by a claim that has not reached the marker', async (t) => {
    const original = await siteWith({});
    const image = original.copy('a');
    image.machine.skipIndexes(1_000_000);
    const put = t.mock.method(image.bucket, 'put', () => Promise.reject(new ObjectStoreError('busy')));
    await image.pass(2);
    assert.ok(put.mock.callCount() > 0);
    put.mock.restore();
    await original.pass(CLAIM_SECONDS);
    await image.pass(SETTLE_SECONDS);
    assert.match(image.work.problem, /disks are older/);
  });

  it('is no owner by adding a tier that is younger than its image', async () => {
    const original = new TierSite();
    const image = original.copy('a');
    await original.addTier();
    image.machine.skipIndexes(1_000_000);
    await image.addTier();
    assert.match(image.work.problem, /disks are older/);
  });

  it('cannot take the bucket over from an older image, which the owner would not notice', async () => {
    const original = await siteWith({});
    const image = original.copy('a');
    await original.pass(CLAIM_SECONDS);
    await image.pass(2);
    await assert.rejects(takeOver(image), /ringfs meta recover/);
  });

  it('gets its blocks back from a tier that is younger than its dump', async () => {
    const original = new TierSite();
    await original.pass(2);
    await original.write(ONE);
    const copy = original.copy('spare', 'drill');
    await original.addTier();
    await copy.addTier();
    await copy.pass(SETTLE_SECONDS);
    assert.deepEqual([await copy.reads(ONE), await original.check(ONE)], [true, FormState.WHOLE]);
  });
});

it('a marker without a milestone is judged by its epoch and addresses', async () => {
  const site = await siteWith({ writeThrough: true });
  const marker = () => JSON.parse(Buffer.from(site.bucket.objects.get('ringfs-tier.json')!).toString());
  const owner = { epoch: '', addresses: ['a:1'], renewedAt: 7 };
  site.bucket.objects.set('ringfs-tier.json', Buffer.from(JSON.stringify({ ...marker(), owner })));
  await site.pass(SETTLE_SECONDS);
  assert.deepEqual(
    [await site.reads(ONE), site.work.problem, marker().owner.milestones.length],
    [true, '', 1],
  );
});

it('a node starts with a damaged list of suspects', async () => {
  const site = await siteWith({ writeThrough: true });
  await site.notes.put('suspect-forms', Uint8Array.of(10, 200));
  await site.ring.kill('a');
  site.ring.start('a');
  await site.pass(2);
  assert.deepEqual([await site.reads(ONE), site.work.problem], [true, '']);
});

describe('a bucket of a release', () => {
  for (const release of ['1140d1bb', '9e3f7e73'] as const) {
    it(`of ${release} is read by a copy, and written only by its cluster`, async () => {
      const block = hashBlock(releasedFile(release, 'file'));
      const bucket = releasedBucket(release);
      // The marker names the address of the owner, and simulated nodes have other addresses.
      const marker = Buffer.from(bucket.objects.get('ringfs-tier.json')!).toString();
      bucket.objects.set('ringfs-tier.json', Buffer.from(marker.replace('127.0.0.1:17400', 's1:1')));
      const owner = new TierSite(['s1'], bucket, await releasedRows(release, 'source'));
      for (const [site, forms] of [
        [owner.copy('spare', 'drill'), 1],
        [owner, 2],
      ] as const) {
        await site.pass(2);
        await site.put(ONE);
        assert.deepEqual([await site.reads(block), site.formNames.length], [true, forms]);
      }
    });
  }
});

describe('a bucket of RingFS 0.2.0', () => {
  it('is read by a copy, and owned by the upgraded cluster', async () => {
    const block = hashBlock(releasedFile('a24003d2', 'file'));
    const upgraded = new TierSite(
      ['s1'],
      releasedBucket('a24003d2'),
      await releasedRows('a24003d2', 'source'),
    );
    const copy = upgraded.copy('spare', 'drill');
    for (const [site, forms] of [
      [copy, 1],
      [upgraded, 2],
    ] as const) {
      await site.pass(2);
      await site.put(ONE);
      assert.deepEqual([await site.reads(block), site.formNames.length], [true, forms]);
    }
    const before = (await readTiers(upgraded.machine.store)).tiers;
    await upgraded.setTier({ bucket: BUCKET });
    assert.deepEqual((await readTiers(upgraded.machine.store)).tiers, before, 'level 4 changes no address');
    assert.deepEqual((await readDescent(upgraded.machine.store)).milestones, []);
  });
});

for (const [what, spoil] of Object.entries<(objects: Map<string, Uint8Array>, name: string) => unknown>({
  'has a wrong bit': (objects, name) =>
    objects.set(name, objects.get(name)!.with(200, objects.get(name)![200]! ^ 1)),
  'is gone': (objects, name) => objects.delete(name),
})) {
  describe(`an object that ${what}`, () => {
    it('counts as lost until its block is stored again', async () => {
      const site = await siteWith({ writeThrough: true });
      spoil(site.bucket.objects, site.formNames[0]!);
      assert.equal(await site.reads(ONE), false);
      await site.pass(SETTLE_SECONDS);
      assert.match(tierRisks([], [site.work])[0]!.what, /1 block cannot be read/);
      await site.put(ONE);
      await site.pass(SETTLE_SECONDS);
      assert.deepEqual(
        [await site.check(ONE), site.work.lost, site.formNames.length],
        [FormState.WHOLE, 0, 1],
      );
    });

    it('counts as lost over restarts, until it is put back', async () => {
      const site = await siteWith({ writeThrough: true });
      const [{ objects }, name] = [site.bucket, site.formNames[0]!];
      const good = objects.get(name)!;
      spoil(objects, name);
      assert.equal(await site.check(ONE), FormState.LOST);
      assert.equal(site.notes.objects.size, 1, 'it would outlast a crash');
      for (const lost of [1, 1, 0]) {
        await site.ring.kill('a');
        if (lost === 0) objects.set(name, good);
        site.ring.start('a');
        await site.pass(2);
        assert.equal(site.work.lost, lost);
      }
    });

    for (const by of ['the conversion', 'fsck']) {
      it(`is written again from the copies by ${by}`, async () => {
        const site = await siteWith({});
        await site.pass(2);
        spoil(site.bucket.objects, site.formNames[0]!);
        if (by === 'fsck') assert.equal(await site.check(ONE, true), FormState.WHOLE);
        await site.pass(SETTLE_SECONDS);
        assert.deepEqual([await site.reads(ONE), site.ring.holders(ONE)], [true, []]);
      });
    }

    it('does not replace the form in a tier that drains', async (t) => {
      const site = await siteWith({ writeThrough: true });
      const next = new MemoryObjectStore();
      t.mock.method(next, 'put', async (name: string, bytes: Uint8Array) => {
        next.objects.set(name, bytes);
        if (name.startsWith('forms')) spoil(next.objects, name);
      });
      const bucket = { ...BUCKET, name: 'next', endpoint: 'next' };
      site.stores.set('next', next);
      await site.call({ $case: 'probe', value: bucket });
      await site.setTier({ mode: TierMode.DRAINING });
      await site.setTier({ id: 0, name: 'next', mode: TierMode.UNSPECIFIED, bucket });
      await site.pass(SETTLE_SECONDS);
      assert.match(site.work.problem, /does not give back what was just written/);
      assert.ok(await site.reads(ONE));
    });
  });
}

describe('the audit of a bucket', () => {
  it('finds a missing object without a reader, and believes no listing', async (t) => {
    const site = await siteWith({ writeThrough: true });
    await site.write(TWO);
    const [name] = site.formNames as [string];
    const bytes = site.bucket.objects.get(name)!;
    site.bucket.objects.delete(name);
    await site.pass(SETTLE_SECONDS);
    assert.equal(site.work.lost, 1);
    site.bucket.objects.set(name, bytes);
    const empty = new MemoryObjectStore();
    t.mock.method(site.bucket, 'list', () => empty.list(''));
    await site.pass(SETTLE_SECONDS);
    assert.equal(site.work.lost, 0);
  });
});

describe('a store at a new address', () => {
  it('is accepted only with the marker and the objects, and then serves the tier', async () => {
    const site = await siteWith({ writeThrough: true });
    const [moved, bucket] = [new MemoryObjectStore(), { ...BUCKET, endpoint: 'moved' }];
    site.stores.set('moved', moved);
    const probe = () => site.call({ $case: 'probeMove', value: bucket });
    for (const [name, bytes] of site.bucket.objects) {
      await assert.rejects(probe(), name.startsWith('forms') ? /lacks the block/ : /is missing/);
      moved.objects.set(name, bytes);
    }
    site.bucket.objects.clear();
    await probe();
    await site.setTier({ bucket });
    await site.pass(2);
    assert.deepEqual([await site.reads(ONE), site.work.problem], [true, '']);
  });
});

describe('fragments that get into one failure domain', () => {
  it('are reported, and move once there is another domain', async () => {
    const site = await siteWith({ code: { data: 2, parity: 1 } }, ['a', 'b', 'c']);
    const risks = () =>
      tierRisks(
        [],
        [...site.ring.nodes.values()].map(({ server }) => server.tiers!.status()!),
      );
    await site.pass(4);
    site.domains.set('b', 'rack').set('c', 'rack');
    await site.pass(2);
    assert.equal(await site.check(ONE, true), FormState.CROWDED);
    assert.match(risks()[0]!.what, /1 block has too many fragments in one failure domain/);
    site.ring.start('d');
    await site.pass(4);
    assert.deepEqual([await site.check(ONE), risks()], [FormState.WHOLE, []]);
    for (const name of ['b', 'c']) await site.ring.kill(name);
    assert.ok(await site.reads(ONE));
  });
});

describe('an erasure', () => {
  it('fails if the node stops before its sweep has ended', async () => {
    const { tiers, ring } = await siteWith({ writeThrough: true });
    const refused = assert.rejects(tiers.erase(), ObjectStoreError);
    await ring.timers.resolve(Promise.all([tiers.stop(), refused]));
  });
});
