/**
 * Clients with the key of a machine, whose requests the leader checks. They are honest, and all
 * inodes are open to them. So each refusal of a change is a fault.
 */
import { ERRNO } from '../../../src/base/errno.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Principal } from '../../../src/core/rules/access.ts';
import type { ClientRights, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { ReplyBody } from '../../../src/server/meta/requests/context.ts';

export const MACHINE: Principal = { role: 'client', name: 'machine', keyId: 'b'.repeat(32) };
export const MACHINE_RIGHTS: ClientRights = {
  name: MACHINE.name,
  keyId: MACHINE.keyId,
  readOnly: false,
  rootSquash: true,
  added: { sec: 0, nsec: 0 },
};

/** The user and the group that stand for root on a machine. No label is so large. */
export const MACHINE_USER = 1_000_000;

export const hasMachineKey = (client: string): boolean => /^m\d/.test(client);

/** The new inodes of a machine belong to an ordinary user. Those of root are open to all. */
export function openToMachines(client: string, op: Op): Op {
  if (op.body?.$case !== 'makeNode') return op;
  const node = op.body.value;
  const value = hasMachineKey(client)
    ? { ...node, uid: node.uid || MACHINE_USER, gid: MACHINE_USER }
    : { ...node, mode: node.mode | (isDirectory(node) ? 0o777 : 0o666) };
  return { body: { $case: 'makeNode', value } };
}

/** Whether the leader has refused a commit, or a change of a batch, for lack of a right. */
export function isRefusal(reply: ReplyBody): boolean {
  const body = reply.$case === 'commit' ? reply.value.body : undefined;
  const errnos = [
    ...(reply.$case === 'error' ? [reply.value] : []),
    ...(body?.$case === 'rejected' ? [body.value] : []),
    ...(body?.$case === 'batch' ? body.value.failures : []),
  ].map(({ errno }) => errno);
  return errnos.some((errno) => errno === ERRNO.EACCES || errno === ERRNO.EPERM);
}
