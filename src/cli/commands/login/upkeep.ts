import { askForClients, listRights } from '../../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { WAY_NAMES, type Way, wayOf } from '../../../core/login/binding.ts';
import type { ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { didOrWould, numbered, report } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { LoginRebindFlags } from '../../definitions/login.ts';
import { barredLines, ldapLines, oidcLines, settingsJson } from './shown.ts';
import { storeOf } from './store.ts';

const peopleOf = async (flags: ClusterFlags): Promise<ClientRights[]> =>
  (await listRights(clientOf(flags))).filter(({ directory }) => directory !== undefined);

export async function runLoginShow(flags: ClusterFlags): Promise<void> {
  const { settings, state, isLocked } = await storeOf(flags).read();
  if (isLocked) {
    throw new CliError(
      'this key does not open the settings of the login',
      'set them anew: ringfs login --help',
    );
  }
  const people = await peopleOf(flags);
  const barred = people.flatMap(({ name, directory }) =>
    directory?.barred === undefined ? [] : { name, reason: directory.barred },
  );
  const outages = state.outages.map(({ way, problem, sinceMs }) => ({
    way,
    problem,
    since: new Date(sinceMs).toISOString(),
  }));
  const lines = [
    ...(settings?.ldap === undefined ? ['the login by LDAP is off'] : ldapLines(settings.ldap)),
    ...(settings?.oidc === undefined ? ['the login by OpenID Connect is off'] : oidcLines(settings.oidc)),
    ...outages.map(({ way, problem, since }) => `${WAY_NAMES[way as Way]} fails since ${since}: ${problem}`),
    `people from a directory: ${people.length}, of whom barred: ${barred.length}`,
    ...barredLines(barred),
  ];
  report(flags, { ...settingsJson(settings), outages, people: people.length, barred }, lines);
}

export async function runLoginDisable(way: Way, flags: ClusterFlags): Promise<void> {
  const { settings: before, isLocked } = await storeOf(flags).read();
  const what = `the login by ${WAY_NAMES[way]}`;
  if (before?.[way] === undefined && !isLocked) return report(flags, { way, people: 0 }, `${what} is off`);
  if (way === 'ldap' && before?.oidc?.idsFrom === 'ldap') {
    throw new CliError(
      'the login by OpenID Connect takes its ids from LDAP',
      'first change that, or turn it off',
    );
  }
  const people = (await peopleOf(flags)).filter((each) => wayOf(each) === way).length;
  if (flags.dryRun !== true) {
    // The secret stays, so that the stored refresh tokens work again with the same provider.
    await storeOf(flags).change(async ({ settings, state }) => ({
      settings: settings && { ...settings, [way]: undefined },
      state: { outages: state.outages.filter((each) => each.way !== way) },
    }));
  }
  const effect = `that bars ${numbered(people, 'person', 'people')} until it is on again`;
  report(flags, { way, people }, `${didOrWould(flags, 'turned', 'turn')} ${what} off; ${effect}`);
}

export async function runLoginRebind(named: readonly string[], flags: LoginRebindFlags): Promise<void> {
  if ((flags.all === true) === named.length > 0) throw usageError('name some people, or add --all');
  const people = await peopleOf(flags);
  const stranger = named.find((name) => !people.some((each) => each.name === name));
  if (stranger !== undefined) {
    throw new CliError(`${printable(stranger)} is no person from a directory`, 'see: ringfs client list');
  }
  const { settings } = await storeOf(flags).read();
  if (flags.all === true && flags.way === undefined && settings?.ldap && settings.oidc) {
    throw usageError(
      'both ways of login are on',
      'name the one that has moved with --way ldap or --way oidc',
    );
  }
  // All names at once must not bring back the people who have left.
  const asked = { ldap: flags.way !== 'oidc', oidc: flags.way !== 'ldap', reopens: flags.all !== true };
  const hasId = ({ directory }: ClientRights): boolean =>
    (asked.ldap && directory!.ldapId !== '') || (asked.oidc && directory!.oidcId !== '');
  const chosen = people.filter((each) => (flags.all === true ? hasId(each) : named.includes(each.name)));
  const names = chosen.map(({ name }) => name);
  if (flags.dryRun !== true) {
    for (const name of names) {
      const value = { name, nowSec: 0, revision: 0, change: { $case: 'unbind', value: asked } } as const;
      await askForClients(clientOf(flags), { $case: 'person', value }, name);
    }
    // Settings that are stored anew begin a round.
    if (settings?.ldap !== undefined) await storeOf(flags).change(async (stored) => stored);
  }
  const has = (way: Way): boolean => chosen.some((each) => wayOf(each) === way);
  const effects = [
    asked.ldap &&
      settings?.ldap &&
      'LDAP: a check begins now, and binds each name to the entry with that name and uid',
    asked.ldap &&
      has('ldap') &&
      'a person of LDAP without such an entry is barred: her devices and links stop until she logs in',
    asked.ldap &&
      asked.reopens &&
      chosen.some((each) => wayOf(each) !== 'ldap' && each.directory!.closed) &&
      'a person who does not log in by LDAP gets her access back, unless such an entry is closed',
    asked.oidc &&
      has('oidc') &&
      'the people of OpenID Connect are barred: their devices and links stop until each logs in',
    'the next login with the same uid gets the name, with its keys, tokens and links',
  ];
  report(flags, { names }, [
    `${didOrWould(flags, 'released', 'release')} ${numbered(names.length, 'name')}`,
    ...effects.flatMap((effect) => (effect ? `  ${effect}` : [])),
  ]);
}
