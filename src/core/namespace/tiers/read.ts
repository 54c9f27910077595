import { concatBytes } from '../../../base/bytes.ts';
import { BLOCK_ID_BYTES } from '../../../base/limits.ts';
import type { BlockForm, Form, ListForms, TiersRow } from '../../../gen/ringfs/v1/tiers.ts';
import { NO_TIERS } from '../../tiers/tier.ts';
import { TABLE } from '../keys.ts';
import { FORM, TIERS } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { formKey, TIERS_KEY } from './keys.ts';

export async function readTiers(source: RowSource): Promise<TiersRow> {
  const bytes = await source.get(TIERS_KEY);
  return bytes === undefined ? NO_TIERS : TIERS.decode(bytes);
}

export async function readForms(
  source: RowSource,
  ids: readonly Uint8Array[],
): Promise<(Form | undefined)[]> {
  return (await source.getMany(ids.map(formKey))).map((bytes) => bytes && FORM.decode(bytes));
}

export async function listForms(
  source: RowSource,
  { from, below, dead }: ListForms,
  limit: number,
): Promise<BlockForm[]> {
  const table = dead ? TABLE.deadForm : TABLE.form;
  const gte = concatBytes([Uint8Array.of(table), from]);
  const lt = below.length === 0 ? Uint8Array.of(table + 1) : concatBytes([Uint8Array.of(table), below]);
  const forms: BlockForm[] = [];
  for await (const [key, value] of source.scan({ gte, lt, limit })) {
    const blockId = key.slice(1, 1 + BLOCK_ID_BYTES);
    forms.push({ blockId, form: FORM.decode(value), live: false, replacesCopies: false });
  }
  return forms;
}
