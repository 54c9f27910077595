import type { ClientRights, Credential } from '../../gen/ringfs/v1/namespace.ts';

/** The keys and tokens of a client. All of them have its rights. */

/** This keeps the credentials in a row of the clients below 2 MiB. */
export const CREDENTIALS_MAX = 16;
/** Leaves room for a number within the 63 characters of a label. */
const LABEL_STEM_MAX = 60;

type Holder = Pick<ClientRights, 'keyId' | 'added' | 'credentials' | 'directory'>;

/** A client that was added below level 6 has one credential, whose kind is unknown. */
export const credentialsOf = ({ keyId, added, credentials }: Holder): readonly Credential[] =>
  credentials?.all ?? [{ keyId, label: 'first', added }];

/** A person from a directory also holds the id under which her sessions make links. */
export const holds = (client: Holder, keyId: string): boolean =>
  (keyId !== '' && client.directory?.pageKeyId === keyId) ||
  (client.credentials?.all.some((each) => each.keyId === keyId) ?? client.keyId === keyId);

/** False while a recovery has suspended the client, or its directory has shut it out. */
export const isInForce = ({ suspended, directory }: ClientRights): boolean =>
  suspended !== true && directory?.barred === undefined;

/**
 * The credentials that end with `keyId`: that one, those that it has made, and so on. So the thief
 * of a token keeps nothing after its revocation. A maker stands before all that it has made.
 */
export function endingWith(client: Holder, keyId: string): Credential[] {
  const ending: Credential[] = [];
  for (const each of credentialsOf(client)) {
    if (each.keyId === keyId || ending.some((maker) => maker.keyId === each.maker)) ending.push(each);
  }
  return ending;
}

/** `old`: of the cluster key that is being replaced. `dead`: of one that has ended. */
export type Generation = 'current' | 'old' | 'dead';

/** `accepted` has the fingerprints of the cluster keys, the newest first. */
export function generationOf(
  { issuer }: Pick<Credential, 'issuer'>,
  accepted: readonly string[],
): Generation {
  const at = issuer === undefined ? accepted.length - 1 : accepted.indexOf(issuer);
  if (at === 0 || accepted.length === 0) return 'current';
  return at < 0 ? 'dead' : 'old';
}

/** `keyId` never names a revoked credential. It stays in the row, so that old logs replay alike. */
export const withCredentials = (client: ClientRights, all: readonly Credential[]): ClientRights => ({
  ...client,
  keyId: all[0]?.keyId ?? '',
  credentials: { all: [...all] },
});

/** `wanted`, or if that is taken `wanted-2`, `wanted-3`, and so on. */
export function freeLabel(credentials: readonly Pick<Credential, 'label'>[], wanted: string): string {
  let label = wanted;
  for (let n = 2; credentials.some((each) => each.label === label); n++) {
    label = `${wanted.slice(0, LABEL_STEM_MAX)}-${n}`;
  }
  return label;
}
