import type { BlockId } from '../../../base/ids.ts';
import { formName } from '../../../core/tiers/names.ts';
import { type Bucket, type Form, FormState, TierMode } from '../../../gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import { LOST_FORMS_MAX } from './limits.ts';
import { type Round, TierChore } from './tier-chore.ts';

/**
 * Finds rows without an object, in this node's share of each bucket. Rows and listings have the
 * same order, so one pass compares them. A listing may lack objects, so only a request for one
 * decides.
 */
export class Audit extends TierChore {
  readonly name = 'the audit of a bucket';

  occasion(): string | undefined {
    const { epoch, row } = this.parts.view;
    return row.tiers.length === 0
      ? undefined
      : JSON.stringify([epoch, row.tiers.map(({ bucket }) => bucket)]);
  }

  async run(round: Round): Promise<void> {
    const { view, forms } = this.parts;
    // An operator may have put lost objects back.
    await round.each([...forms.suspects], async ([id, form]) => void (await forms.prove(id, form)));
    await round.each(view.row.tiers, async ({ id, bucket, mode }) => {
      if (bucket !== undefined && mode !== TierMode.ABANDONED) await this.#compare(round, id, bucket);
    });
  }

  async #compare(round: Round, tier: number, bucket: Bucket): Promise<void> {
    const { view, rows, forms } = this.parts;
    const { share } = view;
    if (share === undefined) return;
    const names = forms.bucket(bucket).names(share.from);
    let listed: string | undefined = '';
    for await (const page of rows.list(share, false)) {
      const unlisted: [BlockId, Form][] = [];
      for (const { id, form } of page) {
        if (form.tier !== tier) continue;
        const name = formName(id, form);
        while (listed !== undefined && listed < name) {
          listed = (await names.next()).value as string | undefined;
        }
        if (listed !== name) unlisted.push([id, form]);
      }
      await round.each(unlisted, async ([id, form]) => {
        if ((await forms.look(id, form)) === FormState.UNAVAILABLE) {
          throw new ObjectStoreError(`the form of ${id} cannot be seen`);
        }
      });
      if (forms.suspects.size >= LOST_FORMS_MAX) return;
    }
  }
}
