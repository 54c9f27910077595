import type { ErrnoName } from '../../base/errno.ts';
import type { ClientRights, Op, Owner } from '../../gen/ringfs/v1/namespace.ts';
import { hasSubject } from '../namespace/operations.ts';
import { accessRefusal, BLOCK_ACCESS, type BlockBody, type Principal } from './access.ts';
import type { ClientTable } from './client-table.ts';

/** What a client with a key of its own may do. Servers and administrators have no such limits. */

/**
 * Why `principal` may not send this request to a block node; undefined if it may. `clients` is
 * undefined until the node has heard from the cluster.
 */
export function blockRefusal(
  body: BlockBody,
  principal: Principal | undefined,
  clients: ClientTable | undefined,
): string | undefined {
  const refused = accessRefusal(BLOCK_ACCESS, body.$case, principal);
  if (refused !== undefined || principal?.role !== 'client') return refused;
  const rights = clients?.rightsOf(principal);
  if (rights === undefined) return `client ${principal.name} is unknown here, or was revoked`;
  return rights.readOnly && body.$case === 'put' ? `client ${principal.name} may only read` : undefined;
}

export interface RightsRefusal {
  readonly code: ErrnoName;
  readonly reason: string;
}

/**
 * Why a client with these rights may not make the changes; undefined if it may. `subtree.ts` has
 * the rule for its path. `checksPermissions`: the rules of `permissions/` judge its owners.
 */
export function changesRefusal(
  { name, readOnly, squash }: ClientRights,
  ops: readonly Op[],
  checksPermissions = false,
): RightsRefusal | undefined {
  if (readOnly && ops.some(({ body }) => body !== undefined && !hasSubject(body, 'locks'))) {
    return { code: 'EROFS', reason: `client ${name} may only read` };
  }
  if (squash === undefined || checksPermissions || ops.every((op) => belongsTo(op, squash))) return undefined;
  return { code: 'EPERM', reason: `files of client ${name} belong to ${squash.uid}:${squash.gid}` };
}

/** Whether each owner that an operation names is this one. */
function belongsTo({ body }: Op, { uid, gid }: Owner): boolean {
  const owner: Partial<Record<string, unknown>> = { ...body?.value };
  return (owner['uid'] ?? uid) === uid && (owner['gid'] ?? gid) === gid;
}
