import type { ChangeRights, ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { grantOf, isSameGrant, withGroupsOf } from '../access/grant.ts';
import { clientNamed } from './client-shelves.ts';
import { setClient } from './clients.ts';
import { revokeLinksOf } from './links.ts';
import { done, refused } from './outcome.ts';
import type { ApplyOutcome, Rows } from './types.ts';

/**
 * Replaces the rights of a client, unless they have changed since the sender has seen them. So it
 * undoes no revocation and no other change. Repeating it does nothing.
 */
export function changeRights(rows: Rows, index: number, command: ChangeRights): ApplyOutcome {
  const { seen: before, wanted: after, isManual } = command;
  if (before === undefined || after === undefined) return refused(index, 'EINVAL', 'incomplete');
  const client = clientNamed(rows, before.name);
  if (client === undefined) return refused(index, 'ENOENT', `there is no client ${before.name}`);
  const [seen, wanted] = isManual === true ? rebased(before, after, client) : [before, after];
  if (isSameGrant(client, wanted)) return done(index, 0, true);
  const isSameClient = client.added?.sec === seen.added?.sec && client.added?.nsec === seen.added?.nsec;
  if (!isSameClient || !isSameGrant(client, seen)) {
    return refused(index, 'ESTALE', `the rights of ${seen.name} have changed meanwhile`);
  }
  const changed = { ...client, ...grantOf(wanted) };
  if (client.subtree?.ino === wanted.subtree?.ino) {
    return setClient(rows, index, { client: { ...changed, subtree: client.subtree } });
  }
  // The links may lead out of the new directory, whose past before `added` is closed to the client.
  revokeLinksOf(rows, client.name);
  return setClient(rows, index, { client: { ...changed, added: wanted.added } });
}

/**
 * The same change, as if its sender had seen the groups of `current`. Groups follow their account
 * in the background, which must not make a command fail.
 */
function rebased(
  seen: ClientRights,
  wanted: ClientRights,
  current: ClientRights,
): [ClientRights, ClientRights] {
  const followed = withGroupsOf(seen, current);
  if (followed === undefined) return [seen, wanted];
  const kept = wanted.account === seen.account ? withGroupsOf(wanted, seen) : undefined;
  const keepsGroups = kept !== undefined && isSameGrant(wanted, kept);
  return [followed, keepsGroups ? withGroupsOf(wanted, current)! : wanted];
}
