import { OWNER_ID_MAX } from '../../base/limits.ts';
import type { DirectoryPerson, LoginPolicy } from '../../gen/ringfs/v1/login.ts';
import { GROUPS_MAX } from '../access/grant.ts';

/** Whether a person from a directory may use the cluster, and as whom. */

/** What a directory says of one person. */
export interface Entry {
  readonly name: string;
  readonly ldapId?: string;
  readonly oidcId?: string;
  readonly uid: number | undefined;
  readonly gid: number | undefined;
  readonly gids: readonly number[];
  /** The ids of her groups, as in `NamedGroup`. */
  readonly memberships: readonly string[];
  /** Why the directory has shut her out. */
  readonly closed?: string | undefined;
}

/** The `name` beside a refusal is for the audit log. */
export type Verdict =
  | { readonly person: DirectoryPerson }
  | { readonly refusal: string; readonly name?: string };

/** The dynamic users of systemd, `nobody`, and the -1 of 16 bits. */
const HIGH_SYSTEM_UIDS = [61_184, 65_535] as const;
/** Leaves room for a number within the 63 characters of a name. */
const NAME_LENGTH_MAX = 56;

export const isSystemUid = (uid: number, uidMin: number): boolean =>
  uid === 0 || uid < uidMin || (uid >= HIGH_SYSTEM_UIDS[0] && uid <= HIGH_SYSTEM_UIDS[1]);

export function uidRefusal(uid: number, uidMin: number): string | undefined {
  if (isSystemUid(uid, 0)) return `the uid ${uid} of the account is one of the system`;
  return uid < uidMin ? `the uid ${uid} of the account is below --min-uid ${uidMin}` : undefined;
}

/** Undefined unless `value` is a uid or gid, as a number or in decimal digits. */
export function idOf(value: unknown): number | undefined {
  const isDecimal = (typeof value === 'string' || typeof value === 'number') && /^\d{1,10}$/.test(`${value}`);
  return isDecimal && Number(value) <= OWNER_ID_MAX ? Number(value) : undefined;
}

/** The nearest name that a client can have. */
export function clientNameOf(name: string, uid: number): string {
  const plain = name.normalize('NFKD').replace(/\p{M}/gu, '');
  const fitting = plain.replace(/[^\w.-]+/g, '-').replace(/^[^A-Za-z\d]+|-+$/g, '');
  return fitting.slice(0, NAME_LENGTH_MAX) || `user-${uid}`;
}

export function judge(entry: Entry, policy: LoginPolicy): Verdict {
  const verdict = verdictOf(entry, policy);
  return 'refusal' in verdict ? { ...verdict, name: clientNameOf(entry.name, entry.uid ?? 0) } : verdict;
}

function verdictOf(entry: Entry, { allowed, administrators, uidMin }: LoginPolicy): Verdict {
  const { uid, gid, memberships, ldapId = '', oidcId = '' } = entry;
  if (entry.closed !== undefined) return { refusal: entry.closed };
  const isAdministrator = administrators !== undefined && memberships.includes(administrators.id);
  if (allowed !== undefined && !isAdministrator && !memberships.includes(allowed.id)) {
    const near = memberships.includes(`/${allowed.id}`) ? `, but in /${allowed.id}` : '';
    return { refusal: `the account is not in the group ${allowed.name}${near}` };
  }
  if (uid === undefined) return { refusal: 'the account has no uid' };
  if (gid === undefined) return { refusal: 'the account has no gid' };
  const refusal = uidRefusal(uid, uidMin);
  if (refusal !== undefined) return { refusal };
  if (gid === 0) return { refusal: 'the gid of the account is that of root' };
  const further = [...new Set(entry.gids)].filter((each) => each !== 0 && each !== gid).sort((a, b) => a - b);
  // A group can also take a right away, so none may be left out.
  if (further.length >= GROUPS_MAX) return { refusal: `the account has more than ${GROUPS_MAX} groups` };
  const name = clientNameOf(entry.name, uid);
  return { person: { name, ldapId, oidcId, uid, gid, groups: [gid, ...further], isAdministrator } };
}
