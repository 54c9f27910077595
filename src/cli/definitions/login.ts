import { Argument, type Command, InvalidArgumentError, Option } from 'commander';
import { isLoopback } from '../../base/address.ts';
import { HOUR } from '../../base/duration.ts';
import { KIB, LOGIN_SESSION_SEC_MAX, OWNER_ID_MAX } from '../../base/limits.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { duration, integer, space } from '../../text/values.ts';
import { askingLeader, type Flags, lazily, sharedOptions } from './common.ts';
import { dryRun } from './guards.ts';

const LOGIN_HELP = `
People then log in to the web page with the account that they have, and get its uid and groups.
Examples:
  ringfs login ldap ldaps://ldap.example.org --bind-dn cn=ringfs,dc=example,dc=org --homes
  ringfs login oidc https://login.example.org --client-id ringfs --client-secret-file secret
  ringfs login test alice`;

const URLS_MAX = 4;
const HOME_BYTES_MIN = 64 * KIB;
/** Old distributions begin the uids of people here. */
const UID_MIN_LEAST = 500;

/** A password in a URL would be stored and shown, and other users can read arguments. */
function urlOf(text: string): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url?.hostname && `${url.username}${url.password}${url.search}${url.hash}` === '' ? url : undefined;
}

function parseLdapUrls(text: string, before: readonly string[] = []): readonly string[] {
  const url = urlOf(text);
  if (url && /^ldaps?:$/.test(url.protocol) && url.pathname.length <= 1 && before.length < URLS_MAX) {
    return [...before, `${url.protocol}//${url.host}`];
  }
  throw new InvalidArgumentError(
    `Write up to ${URLS_MAX} servers as ldaps://HOST, or as ldap://HOST for StartTLS.`,
  );
}

function parseWebUrl(text: string): string {
  const url = urlOf(text);
  if (url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopback(url.host))) {
    return text.replace(/\/\.well-known\/openid-configuration$/, '');
  }
  throw new InvalidArgumentError('Write an address that begins with https://.');
}

const matching =
  (form: RegExp, advice: string) =>
  (text: string): string => {
    if (form.test(text)) return text;
    throw new InvalidArgumentError(advice);
  };

const parseText = matching(/^\P{C}{1,1024}$/u, 'Write 1 to 1024 printable characters.');
const parseAttribute = matching(/^[a-z][a-z\d-]*$/i, 'Write the name of an attribute, such as mail.');
const parseDomain = matching(/^[a-z\d.-]+$/, 'Write a domain in lower case, such as example.org.');

function parseGids(text: string): readonly { readonly name: string; readonly gid: number }[] {
  return (text === 'none' ? [] : text.split(',')).map((pair) => {
    const [, name, gid] = /^(.+)=(\d+)$/.exec(pair) ?? [];
    if (name === undefined) {
      throw new InvalidArgumentError('Write pairs such as staff=5000,lab=5001, or none.');
    }
    return { name, gid: integer(1, OWNER_ID_MAX)(gid!) };
  });
}

/** Commander would keep only the last value of a flag. */
const single =
  <T>(parse: (text: string) => T, advice: string) =>
  (text: string, before: unknown): T => {
    if (before === undefined || typeof before === 'boolean') return parse(text);
    throw new InvalidArgumentError(`The flag is given twice. ${advice}`);
  };

const parseGroup = single(parseText, 'Name one group, which may contain others.');

/** Nobody sees the effect before a person logs in, so a warning would not be enough. */
function parseHomeQuota(text: string): number {
  const bytes = space('--home-quota')(text);
  if (bytes >= HOME_BYTES_MIN) return bytes;
  throw new InvalidArgumentError('Write at least 64K, such as 50G. For no quota, write --no-home-quota.');
}

const withTrial = sharedOptions((command) =>
  command.option('--password-file <file>', 'also try the password in this file; - asks for it', (text) =>
    text === '-' ? text : parseLocalPath(text),
  ),
);

const withBrowser = sharedOptions((command) =>
  command.option(
    '--browser <address>',
    'try a login in your browser, through the web page at this address',
    parseWebUrl,
  ),
);

const withPolicy = sharedOptions((command, checkEvery: string) =>
  command
    .option(
      '--ca-file <file>',
      'trust these authorities for the server, as PEM (at first: the public ones)',
      parseLocalPath,
    )
    .option('--no-ca-file', 'trust the public authorities')
    .option('--allow-group <group>', 'only its members may log in', parseGroup)
    .option('--no-allow-group', 'everybody may log in')
    .option('--admin-group <group>', 'its members are administrators on the web page', parseGroup)
    .option('--no-admin-group', 'nobody is')
    .option('--homes', 'make /home/NAME at the first login')
    .option('--no-homes', 'make no homes')
    .option('--home-quota <size>', 'the quota of each new home, such as 50G', parseHomeQuota)
    .option('--no-home-quota', 'new homes get no quota')
    .option('--min-uid <uid>', 'refuse lower uids (at first: 1000)', integer(UID_MIN_LEAST, OWNER_ID_MAX))
    .option(
      '--session-time <time>',
      'a browser must log in again after it (at first: 12h)',
      duration(1, LOGIN_SESSION_SEC_MAX),
    )
    .option(
      '--check-every <time>',
      `the pause between two checks of all people (at first: ${checkEvery})`,
      duration(1, HOUR),
    )
    .option('--force', 'store the settings even if they bar people')
    .addOption(dryRun()),
);

const work = () => import('../commands/login/set-up.ts');
const upkeep = () => import('../commands/login/upkeep.ts');

function addLdap(command: Command) {
  const ldap = withPolicy(withTrial(askingLeader(command, 'give up after this time')), '1m')
    .description('test and turn on the login by LDAP or Active Directory, or change these settings')
    .argument('[url...]', 'ldaps://HOST, or ldap://HOST for StartTLS; further ones are spares', parseLdapUrls)
    .option('--bind-dn <dn>', 'the account with which RingFS searches', parseText)
    .option('--no-bind-dn', 'search without an account')
    .option('--bind-password-file <file>', 'its password (default: ask at the terminal)', parseLocalPath)
    .option('--base <dn>', 'the entry above all people and groups (at first: the server tells)', parseText)
    .option(
      '--filter <filter>',
      'a further condition for people, such as (employeeType=staff)',
      single(parseText, 'Join conditions as in (&(a=1)(b=2)).'),
    )
    .option('--no-filter', 'no further condition')
    .option(
      '--name-attribute <name>',
      'what people type as their name (at first: uid, or sAMAccountName)',
      parseAttribute,
    )
    .option(
      '--id-attribute <name>',
      'what never changes in an entry (at first: entryUUID, or objectGUID)',
      parseAttribute,
    )
    .addOption(
      new Option(
        '--ids <source>',
        'uidNumber and gidNumber, or objectSid as in SSSD (at first: attributes, if any person has them)',
      ).choices(['attributes', 'sid'] as const),
    )
    .option('--test <name>', 'store the settings only if this person may log in');
  ldap.action(lazily(work, 'runLoginLdap'));
  return ldap;
}

function addOidc(command: Command) {
  const oidc = withPolicy(withBrowser(askingLeader(command, 'give up after this time')), '3m')
    .description('test and turn on the login by OpenID Connect, or change these settings')
    .argument('[issuer]', 'the address of the provider', parseWebUrl)
    .option('--client-id <id>', 'the client that the provider has for RingFS', parseText)
    .option('--client-secret-file <file>', 'its secret (default: ask at the terminal)', parseLocalPath)
    .option('--label <text>', 'the name of the provider on its button (at first: its host)', parseText)
    .option('--scopes <scope,...>', 'further scopes to ask for, or none', (text): readonly string[] =>
      text === 'none' ? [] : text.split(/[, ]+/).map(parseText),
    )
    .addOption(
      new Option('--ids <source>', 'where uid and gids come from (at first: claims)').choices([
        'claims',
        'ldap',
        'machine',
      ] as const),
    )
    .option('--email-domain <domain>', 'a verified address NAME@DOMAIN has the account NAME', parseDomain)
    .addOption(
      new Option('--account-claim <claim>', 'this claim names the account, and people cannot change it')
        .argParser(parseText)
        .conflicts('emailDomain'),
    )
    .option('--uid-claim <claim>', 'the claim with the uid (at first: uidNumber)', parseText)
    .option('--gid-claim <claim>', 'the claim with the gid (at first: gidNumber)', parseText)
    .option('--gids-claim <claim>', 'the claim with further gids (at first: gidNumbers)', parseText)
    .option('--groups-claim <claim>', 'the claim with the names of groups (at first: groups)', parseText)
    .option(
      '--gids <group=gid,...>',
      'the gids of those names, or none',
      single(parseGids, 'Join the pairs with commas.'),
    );
  oidc.action(lazily(work, 'runLoginOidc'));
  return oidc;
}

export function addLogin(root: Command) {
  const login = root
    .command('login')
    .description('let people log in by LDAP or OpenID Connect: ldap, oidc, test, show, disable')
    .addHelpText('after', LOGIN_HELP);
  const add = (name: string) => askingLeader(login.command(name), 'give up after this time');
  const [ldap, oidc] = [addLdap(login.command('ldap')), addOidc(login.command('oidc'))];
  const test = withBrowser(withTrial(add('test')))
    .description('test the stored settings, and show what a person would get; changes nothing')
    .argument('[name]', 'a name in LDAP');
  test.action(lazily(work, 'runLoginTest'));
  add('show')
    .description('show the settings without their secrets, and whether the directory answers')
    .action(lazily(upkeep, 'runLoginShow'));
  add('disable')
    .description('turn a way of login off, and forget its settings; its people are barred')
    .addArgument(new Argument('<kind>', 'which one').choices(['ldap', 'oidc'] as const))
    .addOption(dryRun())
    .action(lazily(upkeep, 'runLoginDisable'));
  const rebind = add('rebind')
    .description('bind people anew, after their accounts in the directory were made anew or have moved')
    .argument('[name...]', 'names of people')
    .option('--all', 'all people from a directory')
    .addOption(
      new Option('--way <kind>', 'only the accounts of this way of login').choices(['ldap', 'oidc'] as const),
    )
    .addOption(dryRun());
  rebind.action(lazily(upkeep, 'runLoginRebind'));
  return { ldap, oidc, test, rebind };
}

export type LoginLdapFlags = Flags<typeof addLogin, 'ldap'>;
export type LoginOidcFlags = Flags<typeof addLogin, 'oidc'>;
export type LoginTestFlags = Flags<typeof addLogin, 'test'>;
export type LoginRebindFlags = Flags<typeof addLogin, 'rebind'>;
