import { createPublicKey } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { credentialsOf, holds } from '../../core/namespace/credentials.ts';
import type { ClientState, ClientsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { ChangeCredentials, ClientRights, Credential } from '../../gen/ringfs/v1/namespace.ts';
import { digestOf } from '../../io/tls/certificate.ts';
import { formatClientKey, issueClientKey } from '../../io/tls/client-key.ts';
import { CliError } from '../../text/cli-error.ts';
import { printable } from '../../text/terminal-text.ts';
import { askForClients } from '../cluster-client.ts';
import { askForSessions } from '../sessions.ts';
import { type DeskFlags, deskOf } from './desk.ts';
import { type GrantFlags, grantFor } from './grant.ts';
import { describeRights, machineAdvice, rightsNotice } from './rights.ts';

/** Makes and ends the keys and tokens of one name. */

/** Time to read the warning on a terminal. A question would stop a script that runs on one. */
const PAUSE_SEC = 10;
const SESSIONS_SHOWN_MAX = 10;

export interface CredentialFlags extends DeskFlags {
  readonly token?: boolean;
  readonly label?: string;
}

export type Client = ClientState & { readonly rights: ClientRights };

export const kindOf = ({ isToken }: Pick<Credential, 'isToken'>): string =>
  isToken === true ? 'token' : 'key';

export const named = (clients: readonly ClientState[], name: string): Client | undefined =>
  clients.find((client): client is Client => client.rights?.name === name);

/** Throws CliError. */
export async function existingClient(name: string, flags: DeskFlags): Promise<Client> {
  const client = named(await change(flags, undefined, name), name);
  if (client !== undefined) return client;
  throw new CliError(
    `there is no client ${name}`,
    `see: ringfs client list; a new one is made by: ringfs client add`,
  );
}

/** The fingerprints of the cluster keys, the newest first. */
export async function acceptedKeys(flags: DeskFlags): Promise<string[]> {
  const { keys } = await deskOf(flags).cluster().leaderStatus();
  return [keys?.fingerprint, keys?.oldFingerprint].flatMap((each) => each ?? []);
}

/** `text` is its secret, which works once the cluster has `credential`. Throws CliError. */
export function newCredential(
  name: string,
  flags: CredentialFlags,
): { readonly credential: Credential; readonly text: string } {
  const { token: isToken = false, label = kindOf({ isToken }) } = flags;
  const { clusterKey, contentKey } = deskOf(flags).keys();
  const key = issueClientKey(clusterKey, name, Date.now());
  const file = `${formatClientKey(key)}${contentKey === undefined ? '' : `${contentKey}\n`}`;
  const holder = isToken ? undefined : digestOf(createPublicKey(key.identity.privateKey));
  return {
    credential: {
      keyId: key.principal.keyId,
      label,
      isToken,
      added: undefined,
      issuer: clusterKey.fingerprint,
      holder,
    },
    text: isToken ? `${clusterKey.tokenOf(key.principal)}\n` : file,
  };
}

/** Returns the client after the change. Throws CliError. */
async function changeCredential(
  name: string,
  wanted: Exclude<ChangeCredentials['change'], { $case: 'note' } | undefined>,
  flags: DeskFlags,
): Promise<Client> {
  const client = named(
    await change(flags, { $case: 'credentials', value: { name, change: wanted } }, name),
    name,
  );
  if (client === undefined) throw new CliError(`${name} was revoked meanwhile`, 'see: ringfs client list');
  const isAdded = wanted.$case === 'add';
  if (holds(client.rights, isAdded ? wanted.value.keyId : wanted.value) === isAdded) return client;
  throw new CliError(
    'nothing has changed: a leader of a release before 0.4.0 knows only one key for each name',
    'upgrade all servers, and then run: ringfs cluster upgrade',
  );
}

/** Ends one credential, and the tokens that were made with it. Throws CliError. */
export const revokeCredential = (name: string, keyId: string, flags: DeskFlags): Promise<Client> =>
  changeCredential(name, { $case: 'revoke', value: keyId }, flags);

/** Gives an existing client a further credential, and returns its secret. Throws CliError. */
export async function addCredential({ rights: before }: Client, flags: CredentialFlags): Promise<string> {
  const { name } = before;
  if (credentialsOf(before).some(({ label }) => label === flags.label)) {
    throw new CliError(
      `${name} has the label ${flags.label} already`,
      `choose another --label, or first run: ringfs client revoke ${name} --only ${flags.label}`,
    );
  }
  const { credential, text } = newCredential(name, flags);
  const { rights } = await changeCredential(name, { $case: 'add', value: credential }, flags);
  const label = credentialsOf(rights).find(({ keyId }) => keyId === credential.keyId)?.label;
  deskOf(flags).tell(
    `${name} has a new ${kindOf(credential)} with the label ${label}, and may ${describeRights(rights)}`,
  );
  if (rights.rootSquash === true && flags.token === true) {
    deskOf(flags).tell(`${name} is a machine: ${machineAdvice(`ringfs client set ${name}`)}`);
  }
  if (rights.suspended === true) {
    deskOf(flags).tell(`warning: ${name} is suspended; see: ringfs client resume --help`);
  }
  return text;
}

/**
 * Says what `client add` is about to end, unless it only replaces an idle key by a key or a token
 * by a token. The use of a token cannot be seen.
 */
export async function warnOfEnd({ rights, connectedFrom }: Client, flags: CredentialFlags): Promise<void> {
  const { name } = rights;
  const { token: isToken = false } = flags;
  const credentials = credentialsOf(rights);
  const isPlain =
    credentials.length <= 1 && credentials.every((each) => (each.isToken ?? isToken) === isToken);
  if (isPlain && connectedFrom.length === 0) return;
  const users = connectedFrom.length === 0 ? [] : await usersOf(name, connectedFrom, flags);
  const ended = credentials.map(({ label }) => label).join(', ');
  const kind = kindOf({ isToken });
  deskOf(flags).tell(
    [
      `warning: this ends every key and token that ${name} has now (${ended})`,
      ...users.slice(0, SESSIONS_SHOWN_MAX).map((user) => `  in use by ${printable(user)}`),
      ...(users.length > SESSIONS_SHOWN_MAX ? [`  and by ${users.length - SESSIONS_SHOWN_MAX} more`] : []),
      `  a further ${kind} would end nothing: ringfs client ${kind} ${name}`,
    ].join('\n'),
  );
  if (!process.stderr.isTTY) return;
  process.stderr.write(`  going on in ${PAUSE_SEC} s; Ctrl-C changes nothing\n`);
  await sleep(PAUSE_SEC * 1000);
}

/** The live sessions of a client. A connection without a session has only its address. */
async function usersOf(name: string, connectedFrom: readonly string[], flags: DeskFlags): Promise<string[]> {
  const { sessions } = await askForSessions(deskOf(flags).cluster(), { withItems: false });
  return connectedFrom.map((remote) => {
    const session = sessions.find((each) => each.key === name && each.remote === remote);
    return session === undefined ? remote : `session ${session.id}, ${session.name}, from ${remote}`;
  });
}

export interface ClientFlags extends GrantFlags, CredentialFlags {
  /** The path of a person's home. */
  readonly home?: string;
}

/**
 * Adds a client, or replaces all its keys and tokens, and returns the new one. The client keeps
 * each right that no flag names. Throws CliError.
 */
export async function addClientKey(name: string, flags: ClientFlags): Promise<string> {
  const { credential, text } = newCredential(name, flags);
  await admitClient(name, credential, flags);
  return text;
}

/** Like `addClientKey`, for a credential that is made already. */
export async function admitClient(name: string, credential: Credential, flags: ClientFlags): Promise<void> {
  const earlier = named(await change(flags, undefined, name), name);
  const before = earlier?.rights;
  const wanted = await grantFor(name, before, flags);
  if (earlier !== undefined) await warnOfEnd(earlier, flags);
  const value = {
    ...wanted,
    home: flags.home ?? wanted.home,
    name,
    keyId: credential.keyId,
    added: undefined,
    credentials: { all: [credential] },
  };
  const granted = named(await change(flags, { $case: 'add', value }, name), name)?.rights;
  deskOf(flags).tell(rightsNotice(name, { before, granted }));
  if (wanted.rootSquash === true && before?.rootSquash !== true) {
    deskOf(flags).tell(`${name} is a machine: ${machineAdvice(`ringfs client set ${name}`)}`);
  }
  if (flags.label !== undefined && granted?.credentials === undefined) {
    deskOf(flags).tell(
      'warning: the label was not stored; that needs cluster level 6, see: ringfs cluster upgrade',
    );
  }
}

export const change = (
  flags: DeskFlags,
  wanted: ClientsRequest['change'],
  name?: string,
): Promise<readonly ClientState[]> => askForClients(deskOf(flags).cluster(), wanted, name);
