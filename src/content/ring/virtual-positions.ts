import { createHash } from 'node:crypto';
import { VIRTUAL_NODES_MAX } from '../../base/limits.ts';
import { type Position, toPosition } from '../../core/chord/identifiers.ts';

/**
 * Ring positions of a node's virtual nodes. They are the same at every start. `count` may come from
 * a row of the registry, so it is limited here.
 */
export function virtualPositions(nodeId: string, count: number): Position[] {
  return Array.from({ length: Math.min(count, VIRTUAL_NODES_MAX) }, (_, k) =>
    toPosition(createHash('sha256').update(`${nodeId}/${k}`).digest('hex')),
  );
}
