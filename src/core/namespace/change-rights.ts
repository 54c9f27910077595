import type { ChangeRights } from '../../gen/ringfs/v1/namespace.ts';
import { grantOf, isSameGrant } from '../access/grant.ts';
import { clientsOf, setClient } from './clients.ts';
import { revokeLinksOf } from './links.ts';
import { done, refused } from './outcome.ts';
import type { ApplyOutcome, Rows } from './types.ts';

/**
 * Replaces the rights of a client, unless they have changed since the sender has seen them. So it
 * undoes no revocation and no other change. Repeating it does nothing.
 */
export function changeRights(rows: Rows, index: number, { seen, wanted }: ChangeRights): ApplyOutcome {
  if (seen === undefined || wanted === undefined) return refused(index, 'EINVAL', 'incomplete');
  const client = clientsOf(rows).find(({ name }) => name === seen.name);
  if (client === undefined) return refused(index, 'ENOENT', `there is no client ${seen.name}`);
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
