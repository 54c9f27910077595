import { fromHex, toHex } from '../../base/bytes.ts';
import type { Bucket, Form, FoundObject } from '../../gen/ringfs/v1/tiers.ts';

/** Names of forms in a bucket, and of fragments on a disk (FORMAT.md, "Tiers"). */

const FORMS = 'forms/';
/** Fragments lie in folders by so many hexadecimal digits of their block. */
const FOLDER_DIGITS = 3;
const NAME = /^(forms|[0-9a-f]{3})\/([0-9a-f]{64})\.(\d{1,16})-([0-9a-f]{16})(?:\.(\d{1,2})\.(\d{1,16}))?$/;

type Name = Pick<Form, 'index' | 'nonce'>;

/** All names of the forms of blocks whose id begins with these digits begin so. */
export const formPrefix = (digits: string): string => `${FORMS}${digits}`;
export const fragmentPrefix = (id: string): string => `${id.slice(0, FOLDER_DIGITS)}/${id}`;

export const formName = (id: string, { index, nonce }: Name): string =>
  `${formPrefix(id)}.${index}-${toHex(nonce)}`;

export const fragmentName = (id: string, form: Name & Pick<Form, 'fragments'>, position: number): string =>
  `${fragmentPrefix(id)}.${form.index}-${toHex(form.nonce)}.${position}.${form.fragments[position]?.index}`;

/** Undefined if RingFS makes no such name. `node` has the fragment. */
export function parseObjectName(name: string, node: string): FoundObject | undefined {
  const [, folder, id, index, nonce, position, written] = NAME.exec(name) ?? [];
  if (id === undefined || nonce === undefined) return undefined;
  if (folder !== (written === undefined ? 'forms' : id.slice(0, FOLDER_DIGITS))) return undefined;
  if (![index, written ?? 0].every((digits) => Number.isSafeInteger(Number(digits)))) return undefined;
  return {
    blockId: fromHex(id),
    index: Number(index),
    nonce: fromHex(nonce),
    fragment: written === undefined ? undefined : { node, index: Number(written) },
    position: Number(position ?? 0),
  };
}

export const bucketUrl = ({ name, prefix }: Bucket): string =>
  `s3://${name}${prefix === '' ? '' : `/${prefix}`}`;
