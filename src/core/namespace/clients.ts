import { isServerId } from '../../base/address.ts';
import { CLIENTS_IN_ONE_ROW_MAX, CLIENTS_MAX } from '../../base/limits.ts';
import type {
  ChangeCredentials,
  ClientList,
  ClientRights,
  Credential,
  CredentialNote,
  MoveSetting,
  RemoveClient,
  SetClient,
} from '../../gen/ringfs/v1/namespace.ts';
import { belowPermissions, type Grant } from '../access/grant.ts';
import { wayOf } from '../login/binding.ts';
import { clientNamed, clientsAmong, countClients, storeClient } from './client-shelves.ts';
import {
  CREDENTIALS_MAX,
  credentialsOf,
  endingWith,
  freeLabel,
  holds,
  withCredentials,
} from './credentials.ts';
import { CLUSTER_KEY, refreshTokenKey } from './keys.ts';
import { LEVEL, levelOf } from './level.ts';
import { done, refused } from './outcome.ts';
import { CLUSTER } from './rows.ts';
import type { ApplyOutcome, Rows } from './types.ts';

/** The commands for clients with keys of their own. */

const KEY_ID = /^[0-9a-f]{32}$/;

const isCredential = ({ keyId, label }: Credential): boolean => KEY_ID.test(keyId) && isServerId(label);

function isClient(client: ClientRights): boolean {
  const all = credentialsOf(client);
  const isSound = all.length <= CREDENTIALS_MAX && all.every(isCredential);
  return isSound && isServerId(client.name) && client.keyId === (all[0]?.keyId ?? '');
}

/**
 * Without the fields that a replica of release 0.4 would drop. That would widen the rights, so the
 * leader proposes no such fields below their level.
 */
export const storable = <Rights extends Grant>(rows: Rows, rights: Rights): Rights =>
  levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.permissions ? belowPermissions(rights) : rights;

const keepsIssuers = (rows: Rows): boolean => levelOf(rows.read(CLUSTER_KEY, CLUSTER)) >= LEVEL.keyIssuers;

/** A replica of release 0.4 drops the fields that it does not know. */
function withStorableIssuers(rows: Rows, client: ClientRights): ClientRights {
  if (client.credentials === undefined || keepsIssuers(rows)) return client;
  const all = client.credentials.all.map((each) => ({
    ...each,
    issuer: undefined,
    holder: undefined,
    maker: undefined,
  }));
  return { ...client, credentials: { all } };
}

/** Adds a client, or replaces its credentials and its rights. */
export function setClient(rows: Rows, index: number, { client: asked }: SetClient): ApplyOutcome {
  const wanted = asked && withStorableIssuers(rows, storable(rows, asked));
  // A replica of release 0.3 drops the field that it does not know.
  const drops = wanted?.credentials !== undefined && levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.people;
  const client = drops ? { ...wanted, credentials: undefined } : wanted;
  if (client === undefined || !isClient(client)) return refused(index, 'EINVAL', 'invalid client');
  const isNew = clientNamed(rows, client.name) === undefined;
  const full = isNew
    ? clientsRefusal(clientsAmong(rows, []), levelOf(rows.read(CLUSTER_KEY, CLUSTER)))
    : undefined;
  if (full !== undefined) return refused(index, 'ENOSPC', full);
  storeClient(rows, index, client.name, client);
  return done(index);
}

/** Adds, notes or ends one credential. Repeating a change does nothing. */
export function changeCredentials(
  rows: Rows,
  index: number,
  { name, change }: ChangeCredentials,
): ApplyOutcome {
  if (change === undefined) return refused(index, 'EINVAL', 'incomplete');
  const client = clientNamed(rows, name);
  if (change.$case === 'add') {
    if (client === undefined) return refused(index, 'ENOENT', `there is no client ${name}`);
    return addCredential(rows, index, client, change.value);
  }
  if (change.$case === 'note') return noteCredential(rows, index, client, change.value);
  if (client === undefined || !holds(client, change.value)) return done(index, 0, true);
  const ended = endingWith(client, change.value).map(({ keyId }) => keyId);
  const left = credentialsOf(client).filter(({ keyId }) => !ended.includes(keyId));
  const isLast = left.length === 0 && wayOf(client) === undefined;
  if (isLast && change.$case === 'leave') return removeClient(rows, index, { name });
  return setClient(rows, index, { client: withCredentials(client, left) });
}

function noteCredential(
  rows: Rows,
  index: number,
  client: ClientRights | undefined,
  { keyId, issuer, holder }: CredentialNote,
): ApplyOutcome {
  // A replica of release 0.4 sees no change.
  if (!keepsIssuers(rows)) return refused(index, 'EINVAL', 'incomplete');
  const noted = client && credentialsOf(client).find((each) => each.keyId === keyId);
  if (client === undefined || noted === undefined) return refused(index, 'ENOENT', 'this key has ended');
  if (holder === undefined && noted.issuer !== undefined) return done(index, 0, true);
  if (holder !== undefined && holder !== (noted.holder ?? holder)) {
    return refused(index, 'EACCES', 'this key is bound to another key file');
  }
  const next = { ...noted, issuer, holder: holder ?? noted.holder };
  const all = credentialsOf(client).map((each) => (each.keyId === keyId ? next : each));
  return setClient(rows, index, { client: withCredentials(client, all) });
}

export function addCredential(
  rows: Rows,
  index: number,
  client: ClientRights,
  wanted: Credential,
): ApplyOutcome {
  if (holds(client, wanted.keyId)) return done(index, 0, true);
  // The revocation of the maker may have overtaken this command.
  if (wanted.maker !== undefined && keepsIssuers(rows) && !holds(client, wanted.maker)) {
    return refused(index, 'EACCES', 'your login has ended');
  }
  const all = credentialsOf(client);
  if (all.length >= CREDENTIALS_MAX) {
    return refused(
      index,
      'ENOSPC',
      `${client.name} has ${CREDENTIALS_MAX} keys and tokens; revoke one first`,
    );
  }
  const added = { ...wanted, label: freeLabel(all, wanted.label) };
  return setClient(rows, index, { client: withCredentials(client, [...all, added]) });
}

/** Removing a client again changes nothing. */
export function removeClient(rows: Rows, index: number, { name }: RemoveClient): ApplyOutcome {
  const client = clientNamed(rows, name);
  if (client === undefined) return done(index, 0, true);
  if (client.directory !== undefined) rows.del(refreshTokenKey(name));
  storeClient(rows, index, name, undefined);
  return done(index);
}

/** See `moveSetting`. Undefined: `from` is not the directory of this client. */
export function moveClient(
  rows: Rows,
  index: number,
  { name, from, to, path }: MoveSetting,
): ApplyOutcome | undefined {
  const client = clientNamed(rows, name);
  if (client?.subtree?.ino !== from) return undefined;
  return setClient(rows, index, { client: { ...client, subtree: { ino: to, path } } });
}

/** Why a cluster at this level takes no further client. Undefined if it does. */
export function clientsRefusal(list: ClientList, level: number): string | undefined {
  const max = level < LEVEL.shelves ? CLIENTS_IN_ONE_ROW_MAX : CLIENTS_MAX;
  if (countClients(list) < max) return undefined;
  const more = max < CLIENTS_MAX ? `, and ${CLIENTS_MAX} after: ringfs cluster upgrade` : '';
  return `a cluster can have at most ${max} clients with keys${more}`;
}
