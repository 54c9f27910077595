import { BLOCK_ID_BYTES, BLOCK_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import {
  type ChangeForms,
  type ForgetForms,
  type Form,
  type FormChange,
  TierMode,
  type TiersRow,
} from '../../../gen/ringfs/v1/tiers.ts';
import { FORM_NONCE_BYTES } from '../../tiers/limits.ts';
import { haveOneName, isActive, isSameForm, isSameFragment, tierOf } from '../../tiers/tier.ts';
import { takesBlocks } from '../block-nodes.ts';
import { blockKey, blockNodeKey, condemnedKey, RECLAIM_KEY } from '../keys.ts';
import { done } from '../outcome.ts';
import { BLOCK, BLOCK_NODE, CONDEMNED, FORM, RECLAIM, TIERS } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { deadFormKey, formKey, TIERS_KEY } from './keys.ts';
import { tiersIn } from './tiers.ts';
import { UseSum } from './use.ts';

/**
 * The forms of blocks. docs/internals/tiers.md proves that no block is lost.
 *
 * Invariant: a block with a form has a row, and is not marked.
 */

/** Changes rows of forms, and keeps the totals of their tiers. */
class FormRows {
  readonly tiers: TiersRow;
  readonly #rows: Rows;
  readonly #sums = new Map<number, UseSum>();
  #forgottenBelow: number;

  constructor(rows: Rows) {
    this.#rows = rows;
    this.tiers = tiersIn(rows);
    this.#forgottenBelow = this.tiers.forgottenBelow;
  }

  /** A form whose name goes becomes a dead one. */
  replace(id: Uint8Array, before: Form | undefined, after: Form | undefined): void {
    if (before !== undefined) this.#sumOf(before).add(before, -1);
    if (after !== undefined) this.#sumOf(after).add(after, 1);
    if (after === undefined) this.#rows.del(formKey(id));
    else this.#rows.write(formKey(id), FORM, after);
    if (before === undefined || (after !== undefined && haveOneName(before, after))) return;
    this.#bury(id, before);
  }

  /**
   * The objects of a refused form are stored, for example by the slower of two nodes. As a dead
   * form they go at once, and not with the next sweep. `named` is the form of the row.
   */
  refuse({ blockId, before, after }: FormChange, named: Form | undefined): void {
    if (after === undefined || [before, named].some((form) => form && haveOneName(form, after))) return;
    if (!fitsTier(this.tiers, after) || this.#rows.read(deadFormKey(blockId, after), FORM)) return;
    this.#bury(blockId, after);
  }

  forget(id: Uint8Array, form: Form): void {
    const dead = this.#rows.read(deadFormKey(id, form), FORM);
    if (dead === undefined) return;
    this.#rows.del(deadFormKey(id, form));
    this.#sumOf(dead).addDead(-1);
    this.#forgottenBelow = Math.max(this.#forgottenBelow, dead.index + 1);
  }

  finish(): void {
    if (this.#sums.size === 0) return;
    const tiers = this.tiers.tiers.map((tier) => ({
      ...tier,
      use: this.#sums.get(tier.id)?.use ?? tier.use,
    }));
    this.#rows.write(TIERS_KEY, TIERS, { ...this.tiers, tiers, forgottenBelow: this.#forgottenBelow });
  }

  #bury(id: Uint8Array, form: Form): void {
    this.#rows.write(deadFormKey(id, form), FORM, form);
    this.#sumOf(form).addDead(1);
  }

  #sumOf(form: Form): UseSum {
    const sum = this.#sums.get(form.tier) ?? new UseSum(tierOf(this.tiers, form)?.use);
    this.#sums.set(form.tier, sum);
    return sum;
  }
}

/** Refuses each change that is not allowed. The value is the number of the others. */
export function changeForms(rows: Rows, index: number, command: ChangeForms): ApplyOutcome {
  const changes = command.changes.filter(({ blockId }) => blockId.length === BLOCK_ID_BYTES);
  rows.require([RECLAIM_KEY, ...changes.flatMap(({ blockId }) => [formKey(blockId), blockKey(blockId)])]);
  const forms = new FormRows(rows);
  let made = 0;
  for (const change of changes) {
    const { blockId, after } = change;
    const before = rows.read(formKey(blockId), FORM);
    if (!isSameForm(before, change.before) || !isAllowed(rows, forms.tiers, { ...change, before })) {
      forms.refuse(change, before);
      continue;
    }
    if (after !== undefined && change.ofPut) condemnAnew(rows, index, blockId, after.length);
    forms.replace(blockId, before, after);
    made++;
  }
  forms.finish();
  return done(index, made);
}

function isAllowed(rows: Rows, tiers: TiersRow, change: FormChange): boolean {
  const { blockId, before, after } = change;
  if (after === undefined) {
    const tier = before && tierOf(tiers, before);
    if (tier?.mode === TierMode.ABANDONED) return true;
    // Copies with a lower upload index may still be deleted in favour of the form.
    return tier?.mode === TierMode.DRAINING && change.uploadedAt >= tier.modeSince;
  }
  const block = rows.read(blockKey(blockId), BLOCK);
  if (after.length !== (block?.length ?? Math.min(after.length, BLOCK_SIZE_BYTES_MAX))) return false;
  if (before === undefined && !change.ofPut && (block?.refs ?? 0) === 0) return false;
  const kept = before !== undefined && haveOneName(before, after) ? before : undefined;
  // A change may arrive a second time, after its form has died.
  const mayBeDeleted = (): boolean =>
    after.index < Math.max(tiers.floor, tiers.forgottenBelow) ||
    rows.read(deadFormKey(blockId, after), FORM) !== undefined;
  if (kept === undefined && mayBeDeleted()) return false;
  if (!fitsTier(tiers, after) || !isActive(tierOf(tiers, after)!)) return false;
  return fragmentsAreAllowed(rows, tiers, after, kept);
}

function fitsTier(tiers: TiersRow, form: Form): boolean {
  const tier = tierOf(tiers, form);
  if (tier === undefined || form.nonce.length !== FORM_NONCE_BYTES) return false;
  const { data = 0, parity = 0 } = tier.code ?? {};
  const nodes = new Set(form.fragments.map(({ node }) => node));
  return (
    form.dataFragments === data && form.fragments.length === data + parity && nodes.size === data + parity
  );
}

/** A sweep may have deleted a fragment below the floor. A drain must not get further ones. */
function fragmentsAreAllowed(rows: Rows, { floor }: TiersRow, form: Form, kept: Form | undefined): boolean {
  return form.fragments.every((fragment, at) => {
    if (isSameFragment(fragment, kept?.fragments[at])) return true;
    const node = rows.read(blockNodeKey(fragment.node), BLOCK_NODE);
    return fragment.index >= floor && node !== undefined && takesBlocks(node);
  });
}

/** The commit of a put follows later. Until then its block waits a grace period, without a mark. */
function condemnAnew(rows: Rows, index: number, id: Uint8Array, length: number): void {
  const row = rows.read(blockKey(id), BLOCK);
  if ((row?.refs ?? 0) > 0) return;
  if (row !== undefined) rows.del(condemnedKey(row.condemnedAt, id));
  const fence = row === undefined ? (rows.read(RECLAIM_KEY, RECLAIM)?.floor ?? 0) : row.fence;
  rows.write(blockKey(id), BLOCK, { ...row, refs: 0, length, condemnedAt: index, version: index, fence });
  rows.write(condemnedKey(index, id), CONDEMNED, { length });
}

/** These blocks were marked, so their forms are dead. */
export function endForms(rows: Rows, ids: readonly Uint8Array[]): void {
  const forms = new FormRows(rows);
  if (forms.tiers.tiers.length === 0) return;
  rows.require(ids.map(formKey));
  for (const id of ids) {
    const form = rows.read(formKey(id), FORM);
    if (form !== undefined) forms.replace(id, form, undefined);
  }
  forms.finish();
}

export function forgetForms(rows: Rows, index: number, command: ForgetForms): ApplyOutcome {
  const forms = new FormRows(rows);
  for (const { blockId, form } of command.forms) if (form !== undefined) forms.forget(blockId, form);
  forms.finish();
  return done(index);
}
