import { askForClients, listRights } from '../../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { WAY_NAMES, type Way } from '../../../core/login/binding.ts';
import type { ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { didOrWould, numbered, report, withRest } from '../../../text/output.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { LoginRebindFlags } from '../../definitions/login.ts';
import { ldapLines, oidcLines, settingsJson } from './shown.ts';
import { storeOf } from './store.ts';

const BARRED_SHOWN_MAX = 10;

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
    ...withRest(
      barred.slice(0, BARRED_SHOWN_MAX).map(({ name, reason }) => `  ${name}: ${reason}`),
      barred.length,
    ),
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
  const people = (await peopleOf(flags)).filter(({ directory }) => directory?.way === way).length;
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
  const known = new Set((await peopleOf(flags)).map(({ name }) => name));
  const stranger = named.find((name) => !known.has(name));
  if (stranger !== undefined) {
    throw new CliError(`${printable(stranger)} is no person from a directory`, 'see: ringfs client list');
  }
  const names = flags.all === true ? [...known] : named;
  for (const name of flags.dryRun === true ? [] : names) {
    const value = { name, nowSec: 0, revision: 0, change: { $case: 'unbind', value: true } } as const;
    await askForClients(clientOf(flags), { $case: 'person', value }, name);
  }
  const effect = 'the next login with the same uid gets the name, with its keys, tokens and links';
  report(
    flags,
    { names },
    `${didOrWould(flags, 'released', 'release')} ${numbered(names.length, 'name')}; ${effect}`,
  );
}
