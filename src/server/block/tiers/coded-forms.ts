import { defined } from '../../../base/assert.ts';
import { settlesWithin } from '../../../base/async.ts';
import { concatBytes, fromHex } from '../../../base/bytes.ts';
import { getOrInsert } from '../../../base/get-or-insert.ts';
import type { BlockId } from '../../../base/ids.ts';
import { fragmentsOf, joinPieces, parseFragment } from '../../../content/erasure/fragments.ts';
import { derivePieces } from '../../../content/erasure/reed-solomon.ts';
import { availableBytes } from '../../../core/namespace/block-nodes.ts';
import { FORM_QUESTIONS_MAX } from '../../../core/tiers/limits.ts';
import { type Candidate, candidatesOf, chooseMembers, codeRefusal } from '../../../core/tiers/members.ts';
import { fragmentName, parseObjectName } from '../../../core/tiers/names.ts';
import {
  codeOf,
  FRAGMENT_HEAD_BYTES,
  fragmentBytes,
  haveOneName,
  pieceBytes,
  tierOf,
} from '../../../core/tiers/tier.ts';
import { type Form, FormState, type FoundObject } from '../../../gen/ringfs/v1/tiers.ts';
import type { Timers } from '../../../ports/clock.ts';
import { type ByteRange, ObjectStoreError } from '../../../ports/object-store.ts';
import type { FormStore } from './form-store.ts';
import type { FragmentCalls } from './fragment-calls.ts';
import { gather } from './gather.ts';
import { FRAGMENT_HEDGE_MS } from './limits.ts';
import type { TierView } from './tier-view.ts';

export interface CodedFormsComponents {
  readonly view: TierView;
  readonly calls: FragmentCalls;
  readonly timers: Timers;
}

/** For each fragment of a form, whether its node has it. Undefined: the node does not answer. */
export type Presence = readonly (boolean | undefined)[];

export function stateOf({ dataFragments }: Form, presence: Presence): FormState {
  const present = presence.filter((each) => each === true).length;
  if (present >= dataFragments) return present === presence.length ? FormState.WHOLE : FormState.THIN;
  return presence.filter((each) => each !== false).length >= dataFragments
    ? FormState.UNAVAILABLE
    : FormState.LOST;
}

/** Forms as fragments on block nodes. */
export class CodedForms implements FormStore {
  readonly #c: CodedFormsComponents;

  constructor(components: CodedFormsComponents) {
    this.#c = components;
  }

  /** The nodes that may get a fragment of this form. */
  candidates(form: Form): Candidate[] {
    const bytes = fragmentBytes(form);
    return candidatesOf(
      this.#c.view.nodes.filter(({ info }) => info !== undefined && availableBytes(info) >= bytes),
    );
  }

  async write(id: BlockId, named: Form, bytes: Uint8Array): Promise<Form> {
    const code = tierOf(this.#c.view.row, named)?.code;
    if (code === undefined) throw new ObjectStoreError('the tier was removed');
    const candidates = this.candidates({ ...named, dataFragments: code.data });
    const refusal = codeRefusal(code, candidates);
    if (refusal !== undefined) throw new ObjectStoreError(`too few nodes answer and have room: ${refusal}`);
    const nodes = chooseMembers(fromHex(id), candidates, {
      kept: [],
      wanted: code.data + code.parity,
      ...code,
    });
    const form = {
      ...named,
      dataFragments: code.data,
      fragments: nodes.map((node) => ({ node, index: named.index })),
    };
    const down = nodes.find((node) => this.#c.calls.isDown(node));
    if (down !== undefined) throw new ObjectStoreError(`node ${down} does not answer`);
    try {
      const [failure] = (await this.put(id, form, bytes, [...nodes.keys()])).values();
      if (failure !== undefined) throw failure;
    } catch (error) {
      // No row will name it. The sweep comes late, and each further try would take space until
      // then.
      await this.delete([[id, form]]).catch(() => undefined);
      throw error;
    }
    return form;
  }

  /** Stores the fragments at these positions. Resolves with the errors of failed puts, by node. */
  async put(
    id: BlockId,
    form: Form,
    bytes: Uint8Array,
    positions: readonly number[],
  ): Promise<Map<string, Error>> {
    const fragments = fragmentsOf(bytes, codeOf(form));
    const failures = new Map<string, Error>();
    await Promise.all(
      positions.map((at) => {
        const { node } = form.fragments[at]!;
        const value = { name: fragmentName(id, form, at), data: fragments[at]! };
        return this.#c.calls
          .call(node, { $case: 'put', value })
          .catch((error: Error) => failures.set(node, error));
      }),
    );
    return failures;
  }

  async read(id: BlockId, form: Form, range?: ByteRange): Promise<Uint8Array | undefined> {
    if (range === undefined) {
      const pieces = await this.#gather(form, [...form.fragments.keys()], (at) => this.#whole(id, form, at));
      return pieces && joinPieces(pieces, form.size);
    }
    const length = pieceBytes(form);
    const end = Math.min(range.offset + range.length, form.size);
    const parts: Promise<Uint8Array | undefined>[] = [];
    for (let at = Math.floor(range.offset / length); at * length < end; at++) {
      const from = Math.max(range.offset, at * length);
      parts.push(
        this.#part(id, form, at, {
          offset: from - at * length,
          length: Math.min(end, (at + 1) * length) - from,
        }),
      );
    }
    const found = await Promise.all(parts);
    return found.every((part) => part !== undefined) ? concatBytes(found) : undefined;
  }

  /**
   * A range of one piece. If its node lacks it or is late, it follows from the same range of
   * others.
   */
  async #part(id: BlockId, form: Form, position: number, range: ByteRange): Promise<Uint8Array | undefined> {
    const { timers, view } = this.#c;
    const fetch = async (at: number): Promise<Uint8Array | undefined> => {
      const bytes = await this.#get(id, form, at, { ...range, offset: FRAGMENT_HEAD_BYTES + range.offset });
      return bytes?.length === range.length ? bytes : undefined;
    };
    const direct = view.isPresent(form.fragments[position]!.node) ? fetch(position) : undefined;
    if (direct !== undefined && (await settlesWithin(direct, FRAGMENT_HEDGE_MS, timers))) {
      const prompt = await direct.catch(() => undefined);
      if (prompt !== undefined) return prompt;
    }
    const others = [...form.fragments.keys()].filter((at) => at !== position);
    const pieces = await this.#gather(
      form,
      [...others, position],
      (at) => (at === position && direct) || fetch(at),
    );
    return pieces && derivePieces(pieces, [position])[0];
  }

  async #whole(id: BlockId, form: Form, position: number): Promise<Uint8Array | undefined> {
    const bytes = await this.#get(id, form, position, { offset: 0, length: 0 });
    const fragment = bytes && parseFragment(bytes);
    return fragment?.position === position && fragment.piece.length === pieceBytes(form)
      ? fragment.piece
      : undefined;
  }

  async #get(id: BlockId, form: Form, position: number, range: ByteRange): Promise<Uint8Array | undefined> {
    const value = { name: fragmentName(id, form, position), ...range };
    return (await this.#c.calls.call(form.fragments[position]!.node, { $case: 'get', value })).data;
  }

  /** Enough pieces, first from living nodes. Undefined if the form is gone. */
  async #gather(
    form: Form,
    positions: readonly number[],
    fetch: (position: number) => Promise<Uint8Array | undefined>,
  ): Promise<ReadonlyMap<number, Uint8Array> | undefined> {
    const { timers, calls } = this.#c;
    const isDown = (at: number): number => Number(calls.isDown(form.fragments[at]!.node));
    const ordered = [...positions].sort((a, b) => isDown(a) - isDown(b));
    const { pieces, failures } = await gather(timers, ordered, form.dataFragments, fetch);
    if (pieces.size === form.dataFragments) return pieces;
    if (pieces.size + failures < form.dataFragments) return undefined;
    throw new ObjectStoreError(`${failures} nodes with fragments do not answer, and the others have too few`);
  }

  async look(id: BlockId, form: Form, deeply = false): Promise<FormState> {
    return stateOf(form, (await this.presence([[id, form]], deeply))[0]!);
  }

  /** With one request to each node. Never rejects. */
  async presence(forms: readonly (readonly [BlockId, Form])[], read = false): Promise<Presence[]> {
    const present = new Map<string, boolean | undefined>();
    await this.#toEachNode(forms, async (node, names) => {
      const reply = await this.#c.calls
        .call(node, { $case: 'has', value: { names, read } })
        .catch(() => undefined);
      for (const [at, name] of names.entries()) present.set(name, reply?.present[at]);
    });
    return forms.map(([id, form]) => form.fragments.map((_, at) => present.get(fragmentName(id, form, at))));
  }

  delete(forms: readonly (readonly [BlockId, Form])[]): Promise<void> {
    const { calls, view } = this.#c;
    return this.#toEachNode(forms, async (node, names) => {
      if (view.isPresent(node)) await calls.call(node, { $case: 'delete', value: { names, read: false } });
    });
  }

  async #toEachNode(
    forms: readonly (readonly [BlockId, Form])[],
    ask: (node: string, names: string[]) => Promise<void>,
  ): Promise<void> {
    const byNode = new Map<string, string[]>();
    for (const [id, form] of forms) {
      for (const [at, { node }] of form.fragments.entries()) {
        getOrInsert(byNode, node, () => []).push(fragmentName(id, form, at));
      }
    }
    await Promise.all(
      [...byNode].map(async ([node, names]) => {
        while (names.length > 0) await ask(node, names.splice(0, FORM_QUESTIONS_MAX));
      }),
    );
  }

  /**
   * The form to which a fragment belongs, from all nodes and without a row. Undefined if it is
   * gone. After a recovery of the metadata, it may be all that is left of a block.
   */
  async find(id: BlockId, of: FoundObject): Promise<Uint8Array | undefined> {
    const { calls, view } = this.#c;
    const pieces = new Map<number, Uint8Array>();
    let failure: unknown;
    for (const { info } of view.nodes) {
      const node = defined(info, 'a registered node').id;
      try {
        for (const name of (await calls.call(node, { $case: 'list', value: of.blockId })).names) {
          const found = parseObjectName(name, node);
          if (found === undefined || !haveOneName(found, of)) continue;
          const { data } = await calls.call(node, { $case: 'get', value: { name, offset: 0, length: 0 } });
          const fragment = data && parseFragment(data);
          if (fragment !== undefined) pieces.set(fragment.position, fragment.piece);
          if (pieces.size === fragment?.data) return joinPieces(pieces, fragment.size);
        }
      } catch (error) {
        failure = error;
      }
    }
    if (failure !== undefined) throw new ObjectStoreError(`fragments of ${id} may be on a node that is away`);
    return undefined;
  }
}
