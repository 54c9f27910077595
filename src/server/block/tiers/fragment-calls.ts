import type { BlockNodePool } from '../../../content/ring/block-node-pool.ts';
import { BlockNodeMode } from '../../../gen/ringfs/v1/namespace.ts';
import type { FragmentsReply, FragmentsRequest } from '../../../gen/ringfs/v1/tiers.ts';
import { ObjectStoreError } from '../../../ports/object-store.ts';
import type { LocalFragments } from './local-fragments.ts';
import type { TierView } from './tier-view.ts';

export interface FragmentCallsComponents {
  readonly nodeId: string;
  readonly view: TierView;
  readonly pool: BlockNodePool;
  readonly local: LocalFragments;
  readonly signal: AbortSignal;
}

/** Requests about fragments, to nodes by name. */
export class FragmentCalls {
  readonly #c: FragmentCallsComponents;

  constructor(components: FragmentCallsComponents) {
    this.#c = components;
  }

  isDown(node: string): boolean {
    const { view, pool } = this.#c;
    return !view.isPresent(node) || pool.down(view.node(node)?.info?.address ?? '');
  }

  /** A removed node has no fragments. Throws ObjectStoreError. */
  async call(node: string, body: NonNullable<FragmentsRequest['body']>): Promise<FragmentsReply> {
    const { nodeId, view, pool, local, signal } = this.#c;
    try {
      if (node === nodeId) return await local.serve({ node, body });
      const { info, mode } = view.node(node) ?? {};
      if (info === undefined) throw new Error('it is not in the registry');
      if (mode === BlockNodeMode.REMOVED && body.$case !== 'put') {
        return { names: [], present: body.$case === 'has' ? body.value.names.map(() => false) : [] };
      }
      const reply = await pool.call(
        info.address,
        { $case: 'fragments', value: { node, body } },
        { lane: 'data', signal },
      );
      if (reply.$case === 'fragments') return reply.value;
      throw new Error(reply.$case === 'error' ? reply.value.message : `answered with ${reply.$case}`);
    } catch (cause) {
      throw new ObjectStoreError(`node ${node}: ${(cause as Error).message}`, { cause });
    }
  }
}
