import { equalBytes } from '../../base/bytes.ts';
import {
  type Code,
  type Form,
  type Fragment,
  type Tier,
  TierMode,
  type TiersRow,
} from '../../gen/ringfs/v1/tiers.ts';

/** Terms of tiers that all parts share. docs/internals/tiers.md defines them. */

export const NO_TIERS: TiersRow = { tiers: [], lastId: 0, floor: 0, times: [], forgottenBelow: 0 };

export const FRAGMENT_HEAD_BYTES = 16;

export const isActive = ({ mode }: Tier): boolean => mode === TierMode.UNSPECIFIED;

export const activeTier = ({ tiers }: Pick<TiersRow, 'tiers'>): Tier | undefined => tiers.find(isActive);

export const tierOf = ({ tiers }: Pick<TiersRow, 'tiers'>, form: Form): Tier | undefined =>
  tiers.find(({ id }) => id === form.tier);

type Name = Pick<Form, 'index' | 'nonce'>;

export const haveOneName = (a: Name, b: Name): boolean => a.index === b.index && equalBytes(a.nonce, b.nonce);

export const isSameFragment = (a: Fragment | undefined, b: Fragment | undefined): boolean =>
  a?.node === b?.node && a?.index === b?.index;

export function isSameForm(a: Form | undefined, b: Form | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  if (!haveOneName(a, b) || a.fragments.length !== b.fragments.length) return false;
  return a.fragments.every((fragment, at) => isSameFragment(fragment, b.fragments[at]));
}

export const codeOf = ({ dataFragments, fragments }: Form): Code => ({
  data: dataFragments,
  parity: fragments.length - dataFragments,
});

/** The part of a form that each fragment has. */
export const pieceBytes = ({ size, dataFragments }: Pick<Form, 'size' | 'dataFragments'>): number =>
  Math.ceil(size / dataFragments);

export const fragmentBytes = (form: Form): number => FRAGMENT_HEAD_BYTES + pieceBytes(form);

/** The fragments that the rows of all tiers have on one node. */
export function fragmentsOn(
  { tiers }: Pick<TiersRow, 'tiers'>,
  nodeId: string,
): { readonly fragments: number; readonly bytes: number } {
  const own = tiers.flatMap(({ use }) => use?.nodes.filter(({ node }) => node === nodeId) ?? []);
  return {
    fragments: own.reduce((sum, { fragments }) => sum + fragments, 0),
    bytes: own.reduce((sum, { bytes }) => sum + bytes, 0),
  };
}

/** Copies with a lower upload index are old enough for the active tier. */
export function dueBelow(row: TiersRow, nowSec: number): number {
  const tier = activeTier(row);
  if (tier === undefined) return 0;
  if (tier.afterSeconds === 0) return Number.MAX_SAFE_INTEGER;
  return row.times.findLast(({ sec }) => sec + tier.afterSeconds <= nowSec)?.index ?? 0;
}
