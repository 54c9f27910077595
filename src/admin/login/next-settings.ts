import { X509Certificate } from 'node:crypto';
import { HOUR, MINUTE } from '../../base/duration.ts';
import type {
  GroupNumber,
  LdapSettings,
  LoginPolicy,
  NamedGroup,
  OidcSettings,
} from '../../gen/ringfs/v1/login.ts';
import { usageError } from '../../text/cli-error.ts';

/** The settings that a command wants. What its flags do not name stays as it was. */

/** False stands for a flag that begins with --no. */
export interface PolicyChange {
  readonly allowGroup?: string | false;
  readonly adminGroup?: string | false;
  readonly homes?: boolean;
  readonly homeQuota?: number | false;
  readonly minUid?: number;
  readonly sessionTime?: number;
  readonly checkEvery?: number;
  /** PEM. */
  readonly authorities?: string | undefined;
  readonly secret?: string | undefined;
}

export interface LdapChange extends PolicyChange {
  readonly bindDn?: string | false;
  readonly base?: string;
  readonly filter?: string | false;
  readonly nameAttribute?: string;
  readonly idAttribute?: string;
  readonly ids?: 'attributes' | 'sid';
}

export interface OidcChange extends PolicyChange {
  readonly clientId?: string;
  readonly label?: string;
  readonly scopes?: readonly string[];
  readonly ids?: 'claims' | 'ldap' | 'machine';
  readonly emailDomain?: string;
  readonly accountClaim?: string;
  readonly uidClaim?: string;
  readonly gidClaim?: string;
  readonly gidsClaim?: string;
  readonly groupsClaim?: string;
  readonly gids?: readonly GroupNumber[];
}

const FIRST_POLICY = { makesHomes: false, uidMin: 1_000, sessionSec: 12 * HOUR };

/** A check of a provider costs two requests for each person, so it is rarer. */
const CHECK_SEC = { ldap: MINUTE, oidc: 3 * MINUTE };

/** The id of a new group is empty. */
const groupOf = (
  wanted: string | false | undefined,
  before: NamedGroup | undefined,
): NamedGroup | undefined =>
  wanted === undefined ? before : wanted === false ? undefined : { name: wanted, id: '' };

/** Throws CliError. */
function nextPolicy(before: LoginPolicy, change: PolicyChange): LoginPolicy {
  const { homeQuota = before.homeQuotaBytes, homes: makesHomes = before.makesHomes } = change;
  if (typeof change.homeQuota === 'number' && !makesHomes) throw usageError('--home-quota needs --homes');
  return {
    allowed: groupOf(change.allowGroup, before.allowed),
    administrators: groupOf(change.adminGroup, before.administrators),
    makesHomes,
    homeQuotaBytes: homeQuota === false ? undefined : homeQuota,
    uidMin: change.minUid ?? before.uidMin,
    sessionSec: change.sessionTime ?? before.sessionSec,
    checkSec: change.checkEvery ?? before.checkSec,
  };
}

/** Only the certificates, so that a private key in the same file is not stored. Throws CliError. */
export function authoritiesIn(text: string, file: string): string {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  try {
    if (blocks.length > 0) return blocks.map((block) => new X509Certificate(block).toString()).join('');
  } catch {
    // A damaged certificate gets the same advice.
  }
  throw usageError(
    `${file} has no sound certificate as PEM`,
    'convert one with: openssl x509 -inform der -in FILE',
  );
}

/** Empty fields, and the ids of groups, are for `completeLdap`. Throws CliError. */
export function nextLdap(
  before: LdapSettings | undefined,
  urls: readonly string[],
  change: LdapChange,
): LdapSettings {
  if (urls.length === 0 && before === undefined) {
    throw usageError('name the server, such as ldaps://ldap.example.org');
  }
  const bindDn = (change.bindDn ?? before?.bindDn) || '';
  const bindPassword = change.secret ?? (bindDn === before?.bindDn ? before.bindPassword : '');
  if (bindDn === '' && change.secret !== undefined) throw usageError('--bind-password-file needs --bind-dn');
  if (bindDn !== '' && bindPassword === '') throw usageError(`the password of ${bindDn} is empty`);
  return {
    urls: urls.length > 0 ? [...urls] : before!.urls,
    authorities: change.authorities ?? before?.authorities ?? '',
    ...{ bindDn, bindPassword },
    base: change.base ?? before?.base ?? '',
    filter: (change.filter ?? before?.filter) || '',
    isActiveDirectory: before?.isActiveDirectory ?? false,
    mapsSids: change.ids === undefined ? (before?.mapsSids ?? false) : change.ids === 'sid',
    nameAttribute: change.nameAttribute ?? before?.nameAttribute ?? '',
    idAttribute: change.idAttribute ?? before?.idAttribute ?? '',
    policy: nextPolicy(before?.policy ?? { ...FIRST_POLICY, checkSec: CHECK_SEC.ldap }, change),
  };
}

/** Throws CliError. */
export function nextOidc(
  before: OidcSettings | undefined,
  named: string | undefined,
  change: OidcChange,
): OidcSettings {
  const [issuer, clientId] = [named ?? before?.issuer, change.clientId ?? before?.clientId];
  if (issuer === undefined) {
    throw usageError('name the issuer, such as https://login.example.org/realms/main');
  }
  if (clientId === undefined) {
    throw usageError('name the client that the provider has for RingFS with --client-id');
  }
  const isSame = before !== undefined && issuer === before.issuer && clientId === before.clientId;
  const clientSecret = change.secret ?? (isSame ? before.clientSecret : '');
  if (clientSecret === '') throw usageError(`the secret of the client ${clientId} is empty`);
  const idsFrom = change.ids ?? before?.idsFrom ?? 'claims';
  const isNamed = change.emailDomain !== undefined || change.accountClaim !== undefined;
  if (idsFrom === 'claims' && isNamed) {
    throw usageError('--email-domain and --account-claim need --ids ldap or --ids machine');
  }
  // What the administrator has vouched for at one provider says nothing of another.
  const { emailDomain = '', accountClaim = '' } = isNamed || issuer !== before?.issuer ? change : before;
  if (idsFrom !== 'claims' && emailDomain === '' && accountClaim === '') {
    throw usageError(
      `--ids ${idsFrom} must know which account belongs to a person`,
      'add --email-domain DOMAIN; or --account-claim CLAIM, if people cannot change that claim themselves',
    );
  }
  const policy = nextPolicy(before?.policy ?? { ...FIRST_POLICY, checkSec: CHECK_SEC.oidc }, change);
  const inClaim = (group: NamedGroup | undefined): NamedGroup | undefined =>
    group && { ...group, id: group.name };
  const isLabelled = before !== undefined && before.label !== new URL(before.issuer).hostname;
  return {
    ...{ issuer, clientId, clientSecret, idsFrom, emailDomain, accountClaim },
    authorities: change.authorities ?? before?.authorities ?? '',
    label: change.label ?? (isLabelled ? before.label : new URL(issuer).hostname),
    scopes: [...(change.scopes ?? before?.scopes ?? [])],
    uidClaim: change.uidClaim ?? before?.uidClaim ?? 'uidNumber',
    gidClaim: change.gidClaim ?? before?.gidClaim ?? 'gidNumber',
    gidsClaim: change.gidsClaim ?? before?.gidsClaim ?? 'gidNumbers',
    groupsClaim: change.groupsClaim ?? before?.groupsClaim ?? 'groups',
    gids: [...(change.gids ?? before?.gids ?? [])],
    policy: { ...policy, allowed: inClaim(policy.allowed), administrators: inClaim(policy.administrators) },
  };
}
