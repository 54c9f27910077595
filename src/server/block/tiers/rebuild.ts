import { fromHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { REBUILD_DELAY_MS_DEFAULT } from '../../../base/limits.ts';
import { formOf } from '../../../content/block-form.ts';
import { takesBlocks } from '../../../core/namespace/block-nodes.ts';
import { candidateOf, chooseMembers } from '../../../core/tiers/members.ts';
import { codeOf, isSameForm } from '../../../core/tiers/tier.ts';
import { type Form, FormState } from '../../../gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import { type Presence, stateOf } from './coded-forms.ts';
import { REBUILD_TRIES_MAX } from './limits.ts';
import { Round, TierChore } from './tier-chore.ts';

interface Replacement {
  /** Of the fragments that need a new node, or must be written again. */
  readonly positions: readonly number[];
  readonly presence: Presence;
}

/**
 * Looks at the fragments of the forms in the share of this node, and replaces those that are gone.
 * It also moves fragments out of a failure domain that has too many.
 */
export class Rebuild extends TierChore {
  readonly name = 'the rebuild';
  /** Crowded forms that the round under way has met. More are likely to follow. */
  spreading = 0;

  /** A node that has restarted may have an empty disk. */
  occasion(): string | undefined {
    const { view } = this.parts;
    if (view.active?.code === undefined) return undefined;
    const states = view.nodes.map(({ info, alive, mode, startId }) => [
      info?.id,
      info?.domain,
      alive,
      mode,
      startId,
      this.#isOverdue(info?.id ?? ''),
    ]);
    return `${view.active.modeSince} ${view.epoch} ${states.join(' ')}`;
  }

  async run(round: Round): Promise<void> {
    const { view, rows, coded } = this.parts;
    this.spreading = 0;
    for await (const page of rows.list(view.share, false)) {
      const own = page.filter(({ form }) => form.tier === view.active?.id && form.dataFragments > 0);
      const forms = own.map(({ id, form }) => [id, form] as const);
      const presence = await coded.presence(forms);
      this.spreading += forms.filter(([, form]) => view.crowded(form).length > 0).length;
      await round.each([...forms.entries()], ([at, [id, form]]) =>
        this.#mend(round, id, form, presence[at]!),
      );
    }
    this.spreading = 0;
  }

  /** Rebuilds the missing fragments of one block now, also those of absent nodes. Never rejects. */
  async block(id: BlockId, { hurries }: { readonly hurries: boolean }): Promise<void> {
    const { rows, coded, view, logger, signal } = this.parts;
    try {
      const { form } = await rows.read(id);
      if (form === undefined || form.dataFragments === 0 || form.tier !== view.active?.id) return;
      const [presence] = await coded.presence([[id, form]], true);
      await this.#mend(new Round(signal), id, form, presence!, hurries);
    } catch (error) {
      logger.debug({ err: error, block: id }, 'a form was not rebuilt');
    }
  }

  #isOverdue(node: string): boolean {
    const { view, options } = this.parts;
    return (
      !view.isPresent(node) && view.absentMs(node) >= (options.rebuildDelayMs ?? REBUILD_DELAY_MS_DEFAULT)
    );
  }

  async #mend(round: Round, id: BlockId, form: Form, presence: Presence, hurries = false): Promise<void> {
    const { view, rows, forms, rateLimiter, counts, signal } = this.parts;
    const state = stateOf(form, presence);
    const positions = this.#positionsToReplace(form, presence, hurries);
    // A node that the registry calls alive has not answered, so no change of the registry will
    // follow.
    if (form.fragments.some(({ node }, at) => presence[at] === undefined && view.isPresent(node))) {
      round.left++;
    }
    const nodes =
      state === FormState.WHOLE || state === FormState.THIN
        ? this.#newNodes(id, form, { positions, presence })
        : new Map<number, string>();
    if (view.crowded(form).some((at) => !nodes.has(at))) round.crowded++;
    if (nodes.size === 0) {
      if (state === FormState.THIN || state === FormState.UNAVAILABLE) round.thin++;
      if (state === FormState.LOST && isSameForm((await rows.read(id)).form, form)) round.lost++;
      return;
    }
    await rateLimiter.take(form.length, signal);
    const block = await forms.read(id, form);
    const { form: now, index } = await rows.read(id);
    if (!isSameForm(now, form)) return void round.left++;
    if (block === undefined) return void round.lost++;
    const { after, stored, failure } = await this.#store(id, form, formOf(block), {
      positions,
      presence,
      index,
    });
    if (!isSameForm((await rows.change(id, { before: form, after })).form, after)) return void round.left++;
    counts.rebuilt += stored.size;
    if (presence.some((there, at) => there !== true && !stored.has(at))) round.thin++;
    if (failure !== undefined && stored.size < nodes.size) {
      round.left++;
      round.problem = failure.message;
    }
  }

  /**
   * Stores new fragments, and returns the form that names them. If a put fails, the nodes are
   * chosen again without that one: the registry does not know of a disk that refuses all writes.
   * Throws ObjectStoreError if that leaves no node.
   */
  async #store(
    id: BlockId,
    form: Form,
    bytes: Uint8Array,
    { index, ...replacement }: Replacement & { readonly index: number },
  ): Promise<{ after: Form; stored: ReadonlyMap<number, string>; failure: Error | undefined }> {
    const refused = new Map<string, Error>();
    for (let tries = 0; tries < REBUILD_TRIES_MAX; tries++) {
      const nodes = this.#newNodes(id, form, replacement, refused);
      if (nodes.size === 0) break;
      const fragments = form.fragments.map((old, at) =>
        nodes.has(at) ? { node: nodes.get(at)!, index } : old,
      );
      const after = { ...form, fragments };
      const failures = await this.parts.coded.put(id, after, bytes, [...nodes.keys()]);
      if (failures.size === 0) return { after, stored: nodes, failure: [...refused.values()][0] };
      for (const [node, error] of failures) refused.set(node, error);
    }
    throw [...refused.values()][0] ?? new ObjectStoreError('no node takes the fragments');
  }

  /**
   * First those that are gone. A single absent node is waited for, and more while two others may
   * still fail.
   */
  #positionsToReplace(form: Form, presence: Presence, hurries: boolean): number[] {
    const { view } = this.parts;
    const lacking = [...presence.keys()].filter((at) => presence[at] !== true);
    const isUrgent = hurries || lacking.length >= Math.max(2, codeOf(form).parity - 1);
    const isGone = (at: number): boolean => {
      const { node } = form.fragments[at]!;
      return presence[at] === false || this.#isOverdue(node) || (isUrgent && !view.isPresent(node));
    };
    const leaving = [...presence.keys()].filter(
      (at) => !takesBlocks(view.node(form.fragments[at]!.node) ?? {}),
    );
    return [...new Set([...lacking.filter(isGone), ...leaving, ...view.crowded(form)])];
  }

  /**
   * By position. A position without a new node keeps its old one, which no other position may get.
   */
  #newNodes(
    id: BlockId,
    form: Form,
    { positions, presence }: Replacement,
    refused?: ReadonlyMap<string, Error>,
  ): Map<number, string> {
    const { view, coded } = this.parts;
    const candidates =
      positions.length === 0 ? [] : coded.candidates(form).filter((each) => !refused?.has(each.id));
    const crowded = view.crowded(form);
    const members = form.fragments.map(({ node }) => node);
    const nodes = new Map<number, string>();
    for (const at of positions) {
      const kept = members.flatMap((node, other) =>
        other === at || !view.node(node) ? [] : candidateOf(view.node(node)!),
      );
      const same = candidates.find((each) => each.id === members[at])?.id;
      const [other] = chooseMembers(fromHex(id), candidates, { kept, wanted: 1, ...codeOf(form) });
      // A missing fragment is better in a crowded domain than nowhere.
      const node = crowded.includes(at) ? (other ?? (presence[at] ? undefined : same)) : (same ?? other);
      if (node === undefined) continue;
      nodes.set(at, node);
      members[at] = node;
    }
    return nodes;
  }
}
