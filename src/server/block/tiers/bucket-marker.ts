import * as z from 'zod';
import { assert } from '../../../base/assert.ts';
import { type Claimant, type Standing, standingOf } from '../../../core/namespace/cluster-copies.ts';
import { bucketUrl } from '../../../core/tiers/names.ts';
import type { DescentRequest, Milestone } from '../../../gen/ringfs/v1/descent.ts';
import type { Bucket } from '../../../gen/ringfs/v1/tiers.ts';
import { type ObjectStore, ObjectStoreError, type PutOptions } from '../../../ports/object-store.ts';
import type { FormRows } from './form-rows.ts';
import type { TierView } from './tier-view.ts';

const MARKER = 'ringfs-tier.json';

const schema = z.object({
  format: z.literal(1),
  identity: z.string(),
  // RingFS 0.2.0 has noted no owner. Its bucket belongs to the cluster that was never recovered.
  owner: z
    .object({
      epoch: z.string(),
      addresses: z.array(z.string()).readonly(),
      milestones: z
        .array(z.object({ timeline: z.string(), index: z.number() }))
        .readonly()
        .default([]),
    })
    .default({ epoch: '', addresses: [], milestones: [] }),
});

const TAKE_OVER = 'If no other cluster uses the bucket any more, run: ringfs tier take-over';

const REASONS: Readonly<Record<Exclude<Standing, 'owner'>, string>> = {
  recovered: `a restore or a recovery lies between it and the owner. ${TAKE_OVER}`,
  elsewhere: `the owner has other addresses, so this may be a clone. ${TAKE_OVER}`,
  setBack:
    'its disks are older than those of the owner. To go on from them, run ringfs meta recover, and then: ringfs tier take-over',
};

export interface BucketMarkerComponents {
  readonly store: ObjectStore;
  readonly bucket: Bucket;
  readonly view: TierView;
  readonly rows: Pick<FormRows, 'descent'>;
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
  #last: { readonly epoch: string; readonly standing: Standing } | undefined;
  /** The descent of this cluster, as the leader told it last. */
  #milestones: readonly Milestone[] = [];

  constructor(components: BucketMarkerComponents) {
    this.#c = components;
  }

  /** As of the last look. Undefined if there was none in the present epoch. */
  get standing(): Standing | undefined {
    return this.#last?.epoch === this.#c.view.epoch ? this.#last.standing : undefined;
  }

  /** Why this cluster only reads the bucket, for people. Undefined if no reason is known. */
  get refusal(): string | undefined {
    const { standing = 'owner' } = this;
    if (standing === 'owner') return undefined;
    const url = bucketUrl(this.#c.bucket);
    const name =
      this.#c.view.row.tiers.findLast(({ bucket }) => bucket && bucketUrl(bucket) === url)?.name ?? 'NAME';
    return `this cluster only reads ${url}: ${REASONS[standing]} ${name}`;
  }

  async exists(): Promise<boolean> {
    return (await this.#c.store.get(MARKER)) !== undefined;
  }

  /** Marks an empty prefix. */
  create(): Promise<void> {
    const { epoch, addresses } = this.#c.view;
    return this.#write({ epoch, addresses, milestones: [] }, { ifAbsent: true });
  }

  /** Throws unless the bucket has the identity of this cluster. */
  async read(): Promise<Claimant> {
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
    const milestones = await this.#newClaim();
    // A node that is down may be the first to come back.
    const registered = new Set(this.#c.view.nodes.map(({ info }) => info?.address));
    const kept = owner.addresses.filter((address) => registered.has(address));
    const next = { epoch: self.epoch, addresses: [...new Set([...kept, ...self.addresses])], milestones };
    // The leader may have taken long, and a take-over must not be overwritten.
    if (JSON.stringify(next) !== JSON.stringify(owner) && (await this.isOwner())) await this.#write(next);
  }

  /** Resolves with the former owner, for people. Undefined if this cluster was the owner. */
  async takeOver(dryRun: boolean): Promise<string | undefined> {
    const { standing, owner, self } = await this.#look();
    if (standing === 'owner') return undefined;
    // An image would use the log indexes and inode numbers of the former owner again.
    if (standing === 'setBack') throw new ObjectStoreError(this.refusal);
    if (!dryRun) {
      await this.#write({ ...self, milestones: await this.#newClaim() });
      if (!(await this.isOwner())) throw bucketError(this.#c.bucket, 'the former owner still runs; stop it');
    }
    return owner.addresses.length === 0
      ? 'the cluster that added the tier'
      : `the cluster at ${owner.addresses.join(', ')}`;
  }

  async #look(): Promise<{ standing: Standing; owner: Claimant; self: Claimant }> {
    const owner = await this.read();
    const { epoch, addresses } = this.#c.view;
    const self = { epoch, addresses, milestones: this.#milestones };
    // Another node may have renewed the claim since this one has asked.
    if (standingOf(self, owner) === 'setBack') self.milestones = await this.#descent({ setMilestone: false });
    const standing = standingOf(self, owner);
    this.#last = { epoch, standing };
    return { standing, owner, self };
  }

  /** The milestone is committed before the marker names it. So the owner has always passed it. */
  async #newClaim(): Promise<readonly Milestone[]> {
    return (await this.#descent({ setMilestone: true })).slice(-1);
  }

  async #descent(request: DescentRequest): Promise<readonly Milestone[]> {
    this.#milestones = await this.#c.rows.descent(request);
    return this.#milestones;
  }

  #write(owner: Claimant, options?: PutOptions): Promise<void> {
    const { store, view } = this.#c;
    assert(view.identity !== '', 'the leader has named the cluster');
    const marker: z.infer<typeof schema> = { format: 1, identity: view.identity, owner };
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
