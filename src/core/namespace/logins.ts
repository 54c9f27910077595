import type { Admission, ChangeLogin, DirectoryBinding } from '../../gen/ringfs/v1/login.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { admissionRefusal, bindingRefusal, withKeptGroups, withPerson } from '../login/binding.ts';
import { withBinding, withConfirmation, withFinding, withoutIds } from '../login/standing.ts';
import { clientNamed } from './client-shelves.ts';
import { setClient } from './clients.ts';
import { refreshTokenKey } from './keys.ts';
import { done, refused } from './outcome.ts';
import { REFRESH_TOKEN } from './rows.ts';
import type { ApplyOutcome, RowSource, Rows } from './types.ts';

/** The command for people from a directory. docs/internals/login.md has the design. */

/** A further login ends the oldest session. All are in the row of the person's shelf. */
export const SESSIONS_MAX = 16;

/** The value is 1 if the command has taken effect. Repeating it does no harm. */
export function changeLogin(rows: Rows, index: number, command: ChangeLogin): ApplyOutcome {
  const { name, nowSec, revision, change } = command;
  if (change === undefined) return refused(index, 'EINVAL', 'incomplete');
  const client = clientNamed(rows, name);
  if (change.$case === 'admit') return admit(rows, index, command, client, change.value);
  if (change.$case === 'finding' && client !== undefined) {
    const isCurrent =
      revision === (client.directory?.revision ?? 0) && change.value.uid === client.squash?.uid;
    const next = withFinding(client, change.value, nowSec);
    if (!isCurrent || next.directory === undefined) return done(index, 0);
    return stored(rows, index, withBinding(next, { revision: revision || index }, nowSec));
  }
  if (client?.directory === undefined || change.$case === 'finding') {
    return refused(index, 'ENOENT', `${name} is not from a directory`);
  }
  const before = client.directory;
  const store = (changed: Partial<DirectoryBinding>, rights = client): ApplyOutcome =>
    stored(rows, index, withBinding(rights, changed, nowSec));
  if (change.$case === 'endSession') {
    return store({ sessions: before.sessions.filter(({ id }) => id !== change.value) });
  }
  if (change.$case === 'home') return store({}, { ...client, home: client.home ?? change.value });
  if (change.$case === 'unbind') {
    if (change.value.oidc) rows.del(refreshTokenKey(name));
    return stored(rows, index, withoutIds(client, change.value, index, nowSec));
  }
  // The person has logged in since the sender asked the directory, so its answer is old.
  if (revision !== before.revision) return done(index, 0);
  switch (change.$case) {
    case 'bar':
      return store({ refusal: change.value });
    case 'confirm': {
      const refusal = bindingRefusal(client, change.value);
      if (refusal !== undefined) return refused(index, 'EACCES', refusal);
      return stored(rows, index, withConfirmation(client, change.value, nowSec));
    }
    case 'refreshToken':
      storeRefreshToken(rows, name, change.value);
      return done(index, 1);
  }
}

function admit(
  rows: Rows,
  index: number,
  { name, nowSec }: ChangeLogin,
  known: ClientRights | undefined,
  { person, sessionId: id, sessionSec, pageKeyId, refreshToken }: Admission,
): ApplyOutcome {
  if (person === undefined) return refused(index, 'EINVAL', 'incomplete');
  const refusal = known && admissionRefusal(known, person);
  if (refusal !== undefined) return refused(index, 'EACCES', refusal);
  if (known?.suspended === true) return refused(index, 'EACCES', `${name} is suspended since a recovery`);
  const added = { sec: nowSec, nsec: 0 };
  const client = known ?? {
    name,
    keyId: '',
    readOnly: false,
    added,
    credentials: { all: [] },
    mayPurge: true,
  };
  const before = client.directory;
  const others = before?.sessions.filter((each) => each.id !== id && nowSec < each.expiresSec) ?? [];
  const directory: DirectoryBinding = {
    way: person.oidcId === '' ? 'ldap' : 'oidc',
    ldapId: person.ldapId || (before?.ldapId ?? ''),
    oidcId: person.oidcId || (before?.oidcId ?? ''),
    revision: index,
    barredSec: 0,
    hasLdapGroups: person.oidcId === '' || before?.hasLdapGroups === true,
    isAdministrator: person.isAdministrator,
    pageKeyId: before?.pageKeyId || pageKeyId,
    sessions: [...others, { id, expiresSec: nowSec + sessionSec }].slice(-SESSIONS_MAX),
  };
  const outcome = stored(rows, index, { ...withPerson(client, withKeptGroups(client, person)), directory });
  if (outcome.value === 1) storeRefreshToken(rows, name, refreshToken);
  return outcome;
}

function stored(rows: Rows, index: number, client: ClientRights): ApplyOutcome {
  const outcome = setClient(rows, index, { client });
  return outcome.result.body?.$case === 'ok' ? done(index, 1) : outcome;
}

function storeRefreshToken(rows: Rows, name: string, sealed: Uint8Array): void {
  if (sealed.length === 0) rows.del(refreshTokenKey(name));
  // Through bytes, because a view would keep the memory of the whole command.
  else rows.put(refreshTokenKey(name), REFRESH_TOKEN.encode({ sealed }));
}

export async function readRefreshToken(source: RowSource, name: string): Promise<Uint8Array | undefined> {
  const bytes = await source.get(refreshTokenKey(name));
  return bytes && REFRESH_TOKEN.decode(bytes).sealed;
}
