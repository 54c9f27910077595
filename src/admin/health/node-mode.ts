import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';

export type NodeMode = 'active' | 'draining' | 'drained' | 'removed';

/**
 * Name of a mode for operators. `drained`: the node has reported that all its blocks are handed
 * over.
 */
export function modeName(mode: BlockNodeMode | undefined, drained: boolean): NodeMode {
  if (mode === BlockNodeMode.REMOVED) return 'removed';
  if (mode !== BlockNodeMode.DRAINING) return 'active';
  return drained ? 'drained' : 'draining';
}
