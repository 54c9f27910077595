import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { listRights } from '../../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { completeLdap } from '../../../admin/login/complete-ldap.ts';
import { withLdap } from '../../../admin/login/ldap-directory.ts';
import { barredByLdap } from '../../../admin/login/ldap-findings.ts';
import { authoritiesIn, nextLdap, nextOidc } from '../../../admin/login/next-settings.ts';
import { judgeClaims } from '../../../admin/login/oidc-people.ts';
import { needLevel } from '../../../admin/need-level.ts';
import { processWrap } from '../../../admin/settings/process-wrap.ts';
import {
  admissionRefusal,
  clientNameFor,
  type Way,
  wayOf,
  withKeptGroups,
} from '../../../core/login/binding.ts';
import { groupNotes } from '../../../core/login/claims.ts';
import { type Barred, barredByOidc, dependsOnClaims } from '../../../core/login/lockouts.ts';
import type { Verdict } from '../../../core/login/policy.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import type { DirectoryPerson, LdapSettings, LoginSettings } from '../../../gen/ringfs/v1/login.ts';
import { DirectoryError } from '../../../io/login/directory-error.ts';
import { OidcProvider, ProviderRefusal } from '../../../io/login/oidc-provider.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { SECRET_BYTES } from '../../../io/tls/cluster-key.ts';
import { PROVIDER_PATH } from '../../../protocols/http/directory-login.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { numbered, report } from '../../../text/output.ts';
import { readPassword } from '../../../text/password-file.ts';
import { askSecret } from '../../../text/secret-prompt.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import type { LoginLdapFlags, LoginOidcFlags, LoginTestFlags } from '../../definitions/login.ts';
import { barredLines, ldapLines, oidcLines, settingsJson } from './shown.ts';
import { storeOf } from './store.ts';

const clock = new SystemTimers();

/** Throws CliError. */
async function storedSettings(flags: ClusterFlags): Promise<LoginSettings | undefined> {
  const { cluster } = await clientOf(flags).leaderStatus();
  needLevel(cluster, LEVEL.logins, 'a login by LDAP or OpenID Connect needs');
  const { settings } = await storeOf(flags).read();
  if (processWrap() !== undefined) return settings;
  throw new CliError(
    'a login needs a cluster with a key, which protects its secrets',
    'see: ringfs key --help',
  );
}

/** Turns the failures of a directory into CliError. */
async function testing<T>(outcome: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!(error instanceof DirectoryError || error instanceof ProviderRefusal)) throw error;
    const isOfTrust = /self.signed|unable to (verify|get)/.test(error.message);
    const advice = isOfTrust ? '; name the authority of the server with --ca-file' : '';
    throw new CliError(printable(error.message), `${outcome}${advice}`);
  }
}

/** Undefined: the stored secret stays. Throws CliError. */
async function secretFrom(
  file: string | undefined,
  flag: string,
  question: string | undefined,
): Promise<string | undefined> {
  if (file !== undefined) return readPassword(file, flag);
  if (question === undefined) return undefined;
  if (process.stdin.isTTY) return await askSecret(question);
  throw usageError(`${printable(question)} is missing`, `name its file with ${flag}`);
}

const authoritiesFrom = (file: string | false | undefined): string | undefined =>
  typeof file === 'string'
    ? authoritiesIn(readPassword(file, '--ca-file'), file)
    : file === false
      ? ''
      : undefined;

/** The person as the cluster would have her. Throws CliError. */
async function admitted(flags: ClusterFlags, who: string, verdict: Verdict): Promise<DirectoryPerson> {
  const refused = (why: string): CliError => new CliError(printable(`${who} may not log in: ${why}`));
  if ('refusal' in verdict) throw refused(verdict.refusal);
  const clients = await listRights(clientOf(flags));
  const name = clientNameFor(clients, verdict.person);
  const known = clients.find((each) => each.name === name);
  const refusal = known && admissionRefusal(known, verdict.person);
  if (refusal !== undefined) throw refused(refusal);
  const own = verdict.person.name;
  if (name !== own) {
    const why =
      known === undefined ? `another client has the name ${own}` : 'the account belongs to that client';
    warn(`${own} has the name ${name} in this cluster, because ${why}`);
  }
  return { ...withKeptGroups(known, verdict.person), name };
}

function personLines(person: DirectoryPerson | undefined): string[] {
  if (person === undefined) return [];
  const { name, uid, gid, groups, isAdministrator } = person;
  return [
    `${name} may log in${isAdministrator ? ' as an administrator' : ''}: uid ${uid}, gid ${gid}, groups ${groups.join(',')}`,
  ];
}

async function tryName(
  flags: ClusterFlags & { readonly passwordFile?: string },
  ldap: LdapSettings,
  name: string | undefined,
): Promise<DirectoryPerson | undefined> {
  const { passwordFile: file } = flags;
  if (name === undefined) {
    if (file === undefined) return undefined;
    throw usageError('--password-file needs the name of a person');
  }
  const password = file === '-' ? await askSecret(`the password of ${name}`) : file && readPassword(file);
  const person = await admitted(flags, name, await withLdap(ldap, clock, (each) => each.byTypedName(name)));
  if (password === undefined || (await withLdap(ldap, clock, (each) => each.logIn(name, password)))) {
    return person;
  }
  throw new CliError(`the directory refuses this password of ${printable(name)}`);
}

async function tryProvider(
  flags: ClusterFlags & { readonly browser?: string },
  settings: LoginSettings,
): Promise<DirectoryPerson | undefined> {
  const provider = await OidcProvider.discover(settings.oidc!);
  const noRefresh = new CliError(
    'the provider gives no refresh tokens, so RingFS could not notice a disabled account',
    'allow the grant refresh_token and the scope offline_access for the client',
  );
  if (!provider.offersRefreshTokens) throw noRefresh;
  await provider.probe();
  if (flags.browser === undefined) return undefined;
  const { url, challenge } = await provider.begin(`${new URL(flags.browser).origin}${PROVIDER_PATH}`, true);
  warn(`open this address in a browser, and log in:\n  ${url}`);
  const back = (await askSecret('paste the address at which the browser ends')).trim();
  const granted = await provider.finish(challenge, back.replace(/^[^?]*|#.*$/g, ''));
  if (granted.refreshToken === undefined) throw noRefresh;
  const claims = await granted.claims();
  warn(`the provider sends the claims ${printable(Object.keys(claims).sort().join(', '))}`);
  for (const note of groupNotes(claims, settings.oidc!)) warn(printable(note));
  return await admitted(flags, 'this person', (await judgeClaims(settings, [claims], clock))[0]!);
}

/** Throws CliError. */
function checkBarred(flags: LoginLdapFlags | LoginOidcFlags, barred: readonly Barred[]): void {
  if (barred.length === 0) return;
  const count = numbered(barred.length, 'person', 'people');
  warn(
    [
      `these settings bar ${count}, whose sessions, tokens, keys and links then stop:`,
      ...barredLines(barred).map(printable),
    ].join('\n'),
  );
  if (flags.force !== true) throw new CliError('nothing is stored', 'if that is what you want, add --force');
}

/** Stores one way of `wanted`, unless another command has changed it during the test. */
async function store(
  flags: LoginLdapFlags | LoginOidcFlags,
  way: Way,
  [before, wanted]: readonly [LoginSettings | undefined, LoginSettings],
  person: DirectoryPerson | undefined,
  barred: readonly Barred[],
): Promise<void> {
  checkBarred(flags, barred);
  if (flags.dryRun !== true) {
    await storeOf(flags).change(async ({ settings, state }) => {
      if (!isDeepStrictEqual(settings?.[way], before?.[way])) {
        throw new CliError('another command has changed the settings meanwhile', 'run this one again');
      }
      const outages = state.outages.filter((each) => each.way !== way);
      return { settings: { ...(settings ?? wanted), [way]: wanted[way] }, state: { outages } };
    });
  }
  report(flags, { ...settingsJson(wanted), person: person ?? null, barred }, [
    ...(way === 'ldap' ? ldapLines(wanted.ldap!) : oidcLines(wanted.oidc!)),
    ...personLines(person),
    `the test has passed, and ${flags.dryRun === true ? 'nothing is stored' : 'every gateway with a login now offers this'}`,
  ]);
}

const orNew = (settings: LoginSettings | undefined): LoginSettings =>
  settings ?? { secret: randomBytes(SECRET_BYTES) };

export async function runLoginLdap(
  urls: readonly string[] | undefined,
  flags: LoginLdapFlags,
): Promise<void> {
  const before = await storedSettings(flags);
  const isNew = typeof flags.bindDn === 'string' && flags.bindDn !== before?.ldap?.bindDn;
  const question = isNew ? `the password of ${flags.bindDn}` : undefined;
  const secret = await secretFrom(flags.bindPasswordFile, '--bind-password-file', question);
  const wanted = nextLdap(before?.ldap, urls ?? [], {
    ...flags,
    secret,
    authorities: authoritiesFrom(flags.caFile),
  });
  await testing('nothing is stored', async () => {
    const ldap = await completeLdap(wanted, before?.ldap === undefined && flags.ids === undefined, clock);
    const person = await tryName(flags, ldap, flags.test);
    const next = { ...orNew(before), ldap };
    const barred = await barredByLdap(await listRights(clientOf(flags)), before, next, clock);
    await store(flags, 'ldap', [before, next], person, barred);
  });
}

export async function runLoginOidc(issuer: string | undefined, flags: LoginOidcFlags): Promise<void> {
  const before = await storedSettings(flags);
  const { clientId = before?.oidc?.clientId } = flags;
  const isNew =
    clientId !== before?.oidc?.clientId || (issuer ?? before?.oidc?.issuer) !== before?.oidc?.issuer;
  const question = isNew && clientId !== undefined ? `the secret of the client ${clientId}` : undefined;
  const secret = await secretFrom(flags.clientSecretFile, '--client-secret-file', question);
  const oidc = nextOidc(before?.oidc, issuer, {
    ...flags,
    secret,
    authorities: authoritiesFrom(flags.caFile),
  });
  if (oidc.idsFrom === 'ldap' && before?.ldap === undefined) {
    throw new CliError('--ids ldap needs the settings of LDAP', 'first run: ringfs login ldap');
  }
  const wanted = { ...orNew(before), oidc };
  const person = await testing('nothing is stored', () => tryProvider(flags, wanted));
  const clients = await listRights(clientOf(flags));
  const hasPeople = clients.some((each) => wayOf(each) === 'oidc');
  if (hasPeople && before?.oidc !== undefined && dependsOnClaims(before.oidc, oidc)) {
    warn('only the provider knows whom this change bars; after the next check, see: ringfs login show');
  }
  if (flags.browser === undefined && (flags.allowGroup || flags.adminGroup || flags.gids?.length)) {
    warn(
      'a group must be named as the provider sends it, such as /files; to see the names, add --browser ADDRESS',
    );
  }
  await store(flags, 'oidc', [before, wanted], person, barredByOidc(clients, before?.oidc, oidc));
}

export async function runLoginTest(name: string | undefined, flags: LoginTestFlags): Promise<void> {
  const settings = await storedSettings(flags);
  const { ldap, oidc } = settings ?? {};
  if (name !== undefined && ldap === undefined) {
    throw new CliError(
      'there is no login by LDAP',
      'a person of an OpenID provider is tested with --browser',
    );
  }
  if (oidc === undefined && (ldap === undefined || flags.browser !== undefined)) {
    throw new CliError(
      `there is no login by ${ldap === undefined ? 'LDAP or ' : ''}OpenID Connect`,
      'see: ringfs login --help',
    );
  }
  await testing('see: ringfs login show', async () => {
    const asksProvider = oidc !== undefined && (name === undefined || flags.browser !== undefined);
    // Without a name, each spare server is tested too.
    if (ldap !== undefined && name === undefined) await completeLdap(ldap, false, clock);
    const found = [
      ldap && (await tryName(flags, ldap, name)),
      asksProvider ? await tryProvider(flags, settings!) : undefined,
    ];
    const people = found.flatMap((each) => each ?? []);
    report(flags, { people }, [...people.flatMap(personLines), 'the test has passed']);
  });
}
