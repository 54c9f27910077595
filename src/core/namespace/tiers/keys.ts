import { concatBytes } from '../../../base/bytes.ts';
import type { Form } from '../../../gen/ringfs/v1/tiers.ts';
import { numberNameKey, TABLE } from '../keys.ts';

export const TIERS_KEY: Uint8Array = Uint8Array.of(TABLE.tiers);

export const formKey = (id: Uint8Array): Uint8Array => concatBytes([Uint8Array.of(TABLE.form), id]);

/** The block, then the name of the form. */
export const deadFormKey = (id: Uint8Array, { index, nonce }: Form): Uint8Array =>
  concatBytes([Uint8Array.of(TABLE.deadForm), id, numberNameKey(0, index, nonce).subarray(1)]);
