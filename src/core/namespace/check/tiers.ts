import { equalBytes, toHex } from '../../../base/bytes.ts';
import { type Form, TierUse } from '../../../gen/ringfs/v1/tiers.ts';
import { NO_TIERS } from '../../tiers/tier.ts';
import { blockKey, condemnedKey, TABLE } from '../keys.ts';
import { BLOCK, CONDEMNED, FORM, TIERS } from '../rows.ts';
import { UseSum } from '../tiers/use.ts';
import type { RowSource } from '../types.ts';
import type { CheckContext } from './finding.ts';
import { rowsOf } from './streams.ts';

/**
 * Checks the forms against the rows of their blocks, and the totals of the tiers against the forms.
 */
export async function checkTiers({ source, onFinding }: CheckContext): Promise<void> {
  let { tiers } = NO_TIERS;
  for await (const { value } of rowsOf(source, TABLE.tiers, TIERS, onFinding)) tiers = value.tiers;
  const sums = new Map(tiers.map(({ id }) => [id, new UseSum(undefined)]));
  for (const table of [TABLE.form, TABLE.deadForm]) {
    for await (const { key, value: form } of rowsOf(source, table, FORM, onFinding)) {
      const sum = sums.get(form.tier);
      if (table === TABLE.form) sum?.add(form, 1);
      else sum?.addDead(1);
      let detail = sum === undefined ? `its tier ${form.tier} does not exist` : undefined;
      if (table === TABLE.form) detail ??= await blockProblem(source, key, form);
      if (detail !== undefined) onFinding({ check: 'form', block: toHex(key), detail });
    }
  }
  for (const { id, name, use } of tiers) {
    const counted = sums.get(id)!.use;
    if (use !== undefined && equalBytes(TierUse.encode(use).finish(), TierUse.encode(counted).finish())) {
      continue;
    }
    const detail = `${name} has the totals ${JSON.stringify(use)}, the rows come to ${JSON.stringify(counted)}`;
    onFinding({ check: 'tier-use', detail });
  }
}

async function blockProblem(source: RowSource, id: Uint8Array, form: Form): Promise<string | undefined> {
  const bytes = await source.get(blockKey(id));
  if (bytes === undefined) return 'the block has a form, but no row';
  const { length, condemnedAt } = BLOCK.decode(bytes);
  if (length !== form.length) return `its form has ${form.length} bytes, but its row ${length}`;
  const condemned = condemnedAt === 0 ? undefined : await source.get(condemnedKey(condemnedAt, id));
  return condemned && CONDEMNED.decode(condemned).markedAt
    ? 'the block is marked, but has a form'
    : undefined;
}
