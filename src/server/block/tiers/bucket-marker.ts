import { z } from 'zod';
import { assert } from '../../../base/assert.ts';
import {
  type BucketOwner,
  type BucketStanding,
  bucketStanding,
} from '../../../core/namespace/cluster-copies.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { bucketUrl } from '../../../core/tiers/names.ts';
import type { Bucket, Tier } from '../../../gen/ringfs/v1/tiers.ts';
import { type ObjectStore, ObjectStoreError, type PutOptions } from '../../../ports/object-store.ts';
import type { FormRows } from './form-rows.ts';
import type { TierView } from './tier-view.ts';

const MARKER = 'ringfs-tier.json';

const schema = z.object({
  format: z.literal(1),
  identity: z.string(),
  owner: z.object({ epoch: z.string(), addresses: z.array(z.string()), renewedAt: z.number() }).optional(),
});

const TAKE_OVER = 'If no other cluster uses the bucket any more, run: ringfs tier take-over';

const REASONS: Readonly<Record<Exclude<BucketStanding, 'owner'>, string>> = {
  recovered: `a restore or a recovery lies between it and the owner. ${TAKE_OVER}`,
  elsewhere: `the owner has other addresses, so this may be a clone. ${TAKE_OVER}`,
  setBack:
    'its disks are older than those of the owner. To go on from them, run ringfs meta recover, and then: ringfs tier take-over',
};

export interface BucketMarkerComponents {
  readonly store: ObjectStore;
  readonly bucket: Bucket;
  readonly view: TierView;
  readonly rows: Pick<FormRows, 'tiers'>;
}

export const bucketError = (bucket: Bucket, reason: string): ObjectStoreError =>
  new ObjectStoreError(`${bucketUrl(bucket)}: ${reason}`);

/**
 * The object that says to which cluster a bucket belongs. Every copy of that cluster may read the
 * bucket, and only the owner may change it. All methods throw ObjectStoreError and what FormRows
 * throws.
 */
export class BucketMarker {
  readonly #c: BucketMarkerComponents;
  #last: { readonly epoch: string; readonly standing: BucketStanding } | undefined;

  constructor(components: BucketMarkerComponents) {
    this.#c = components;
  }

  /** As of the last look. Undefined if there was none in the present epoch. */
  get standing(): BucketStanding | undefined {
    return this.#last?.epoch === this.#c.view.epoch ? this.#last.standing : undefined;
  }

  /** Why this cluster only reads the bucket, for people. Undefined if no reason is known. */
  get refusal(): string | undefined {
    const { standing = 'owner' } = this;
    if (standing === 'owner') return undefined;
    const name = this.#tierAmong(this.#c.view.row.tiers)?.name ?? 'NAME';
    return `this cluster only reads ${bucketUrl(this.#c.bucket)}: ${REASONS[standing]} ${name}`;
  }

  async exists(): Promise<boolean> {
    return (await this.#c.store.get(MARKER)) !== undefined;
  }

  /** Marks an empty prefix. */
  create(): Promise<void> {
    const { epoch, addresses } = this.#c.view;
    return this.#write({ epoch, addresses, renewedAt: 0 }, { ifAbsent: true });
  }

  /** Throws unless the bucket has the identity of this cluster. RingFS 0.2.0 has noted no owner. */
  async read(): Promise<BucketOwner | undefined> {
    const { store, bucket, view } = this.#c;
    const bytes = await store.get(MARKER);
    if (bytes === undefined) {
      throw bucketError(bucket, `${MARKER} is missing: this is another store, or it was emptied`);
    }
    const marker = parseMarker(bytes);
    if (marker === undefined) throw bucketError(bucket, `${MARKER} is damaged, or of a later release`);
    if (marker.identity !== view.identity) {
      throw bucketError(bucket, 'it belongs to another cluster; name another prefix');
    }
    return marker.owner;
  }

  /** Asks the store whether this cluster is the owner. */
  async isOwner(): Promise<boolean> {
    return (await this.#look()).standing === 'owner';
  }

  /** If this cluster is the owner, notes its present nodes and leaves all earlier images behind. */
  async renew(): Promise<void> {
    const { standing, owner, self } = await this.#look();
    if (standing !== 'owner') return;
    const renewedAt = await this.#renewRow();
    // A node that is down may be the first to come back.
    const registered = new Set(this.#c.view.nodes.map(({ info }) => info?.address));
    const kept = owner?.addresses.filter((address) => registered.has(address)) ?? [];
    const next = { epoch: self.epoch, addresses: [...new Set([...kept, ...self.addresses])], renewedAt };
    // The leader may have taken long, and a take-over must not be overwritten.
    if (JSON.stringify(next) !== JSON.stringify(owner) && (await this.isOwner())) await this.#write(next);
  }

  /** Resolves with the former owner, for people. Undefined if this cluster was the owner. */
  async takeOver(dryRun: boolean): Promise<string | undefined> {
    const { standing, owner, self } = await this.#look();
    if (standing === 'owner') return undefined;
    // With the same epoch and addresses, the former owner would not notice its loss.
    if (standing === 'setBack') throw new ObjectStoreError(this.refusal);
    if (!dryRun) {
      await this.#write({ ...self, renewedAt: await this.#renewRow() });
      if (!(await this.isOwner())) throw bucketError(this.#c.bucket, 'the former owner still runs; stop it');
    }
    return owner === undefined
      ? 'the cluster that added the tier'
      : `the cluster at ${owner.addresses.join(', ')}`;
  }

  async #look(): Promise<{ standing: BucketStanding; owner: BucketOwner | undefined; self: BucketOwner }> {
    const { view, rows } = this.#c;
    const owner = await this.read();
    const { epoch, addresses } = view;
    const selfBy = (tiers: readonly Tier[]): BucketOwner => {
      const tier = this.#tierAmong(tiers);
      // A tier that is being added has no claim to compare yet.
      return { epoch, addresses, renewedAt: (tier ?? owner)?.renewedAt ?? 0 };
    };
    let self = selfBy(view.row.tiers);
    // Another node may have renewed the claim since the last report of this one.
    if (bucketStanding(owner, self) === 'setBack' && view.level >= LEVEL.safetyNets) {
      self = selfBy(await rows.tiers());
    }
    const standing = bucketStanding(owner, self);
    this.#last = { epoch, standing };
    return { standing, owner, self };
  }

  /** The row is renewed before the marker. So the row of the owner is never behind. */
  async #renewRow(): Promise<number> {
    const { view, rows, bucket } = this.#c;
    if (view.level < LEVEL.safetyNets) return 0;
    const tier = this.#tierAmong(await rows.tiers(this.#tierAmong(view.row.tiers)?.id));
    if (tier === undefined) throw bucketError(bucket, 'its tier was removed, or has moved');
    return tier.renewedAt ?? 0;
  }

  /** A draining tier and a new one may have the same place. A renewal counts for both. */
  #tierAmong(tiers: readonly Tier[]): Tier | undefined {
    return tiers.findLast(({ bucket }) => bucket && bucketUrl(bucket) === bucketUrl(this.#c.bucket));
  }

  #write(owner: BucketOwner, options?: PutOptions): Promise<void> {
    const { store, view } = this.#c;
    assert(view.identity !== '', 'the leader has named the cluster');
    const marker: z.infer<typeof schema> = {
      format: 1,
      identity: view.identity,
      owner: { ...owner, addresses: [...owner.addresses] },
    };
    return store.put(MARKER, new TextEncoder().encode(`${JSON.stringify(marker)}\n`), options);
  }
}

function parseMarker(bytes: Uint8Array): z.infer<typeof schema> | undefined {
  try {
    return schema.parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch {
    return undefined;
  }
}
