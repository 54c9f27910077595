import { forEachLimited } from '../../../base/async.ts';
import { toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { bucketUrl } from '../../../core/tiers/names.ts';
import { isSameForm, tierOf } from '../../../core/tiers/tier.ts';
import { type Bucket, type CheckForms, FormState, type TakeOver } from '../../../gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import type { BucketForms } from './bucket-forms.ts';
import { bucketError } from './bucket-marker.ts';
import { FORMS_IN_FLIGHT_MAX, MOVE_SAMPLES_MAX } from './limits.ts';
import type { TierParts } from './parts.ts';

/**
 * What `ringfs tier` and `ringfs fsck` ask of a node. All throw ObjectStoreError,
 * BlockRequestError.
 */

/** Tries the bucket of a new tier, or the new address of a bucket. Returns warnings. */
export async function probeBucket(
  parts: TierParts,
  bucket: Bucket,
  purpose: 'add' | 'move',
): Promise<string[]> {
  if (parts.view.identity === '') throw new ObjectStoreError('this node has not heard from the leader yet');
  const place = parts.forms.newBucket(bucket);
  try {
    const warnings = await place.probe(parts.random, purpose === 'add');
    if (purpose === 'move') await findSamples(parts, place, bucket);
    return warnings;
  } finally {
    place.close();
  }
}

/** The marker may have arrived before the objects. Forms that are known as lost are left out. */
async function findSamples(
  { view, rows, forms }: TierParts,
  place: BucketForms,
  bucket: Bucket,
): Promise<void> {
  let samples = 0;
  for await (const page of rows.list(view.share, false)) {
    for (const { id, form } of page) {
      const old = tierOf(view.row, form)?.bucket;
      if (old === undefined || bucketUrl(old) !== bucketUrl(bucket) || forms.suspects.has(id)) continue;
      if ((await place.look(id, form)) !== FormState.WHOLE && isSameForm((await rows.read(id)).form, form)) {
        throw bucketError(bucket, `the new address lacks the block ${id}; copy all objects first`);
      }
      if (++samples === MOVE_SAMPLES_MAX) return;
    }
  }
}

/** See BucketMarker.takeOver. */
export async function takeOver(
  { view, forms }: TierParts,
  { tier, dryRun }: TakeOver,
): Promise<string | undefined> {
  const bucket = view.row.tiers.find(({ id }) => id === tier)?.bucket;
  if (bucket === undefined) throw new ObjectStoreError('this node has not heard of the tier yet; try again');
  return await forms.bucket(bucket).marker.takeOver(dryRun);
}

/** `mend` repairs the form of a block as far as it can. */
export async function checkForms(
  { view, rows, forms }: TierParts,
  { blockIds, read, heal, domains }: CheckForms,
  mend: (id: BlockId) => Promise<void>,
): Promise<FormState[]> {
  const states = blockIds.map((): FormState => FormState.UNSPECIFIED);
  await forEachLimited([...blockIds.keys()], FORMS_IN_FLIGHT_MAX, async (at) => {
    const id = toHex(blockIds[at]!) as BlockId;
    if (heal) await mend(id);
    const { form } = await rows.read(id);
    if (form === undefined) return;
    const state = await (read || forms.suspects.has(id) ? forms.prove(id, form) : forms.look(id, form));
    const isCrowded = domains === true && state === FormState.WHOLE && view.crowded(form).length > 0;
    states[at] = isCrowded ? FormState.CROWDED : state;
  });
  return states;
}
