import type { LdapSettings, NamedGroup } from '../../gen/ringfs/v1/login.ts';
import type { LdapConnection } from '../../io/login/ldap-connection.ts';
import type { Timers } from '../../ports/clock.ts';
import { CliError } from '../../text/cli-error.ts';
import { connectToLdap, LdapDirectory, peopleOf } from './ldap-directory.ts';
import { GROUP_CLASSES, groupIdOf } from './ldap-groups.ts';

/** LDAP_CAP_ACTIVE_DIRECTORY_OID of [MS-ADTS], which Samba has too. */
const ACTIVE_DIRECTORY = '1.2.840.113556.1.4.800';

/**
 * Fills in what the directory can tell, and tests each server. With `choosesIds`, an Active
 * Directory in which no person has a uidNumber gets ids from SIDs. Throws CliError, DirectoryError.
 */
export async function completeLdap(
  wanted: LdapSettings,
  choosesIds: boolean,
  clock: Pick<Timers, 'wallTime'>,
): Promise<LdapSettings> {
  let settings: LdapSettings | undefined;
  for (const url of wanted.urls) {
    const connection = await connectToLdap({ ...wanted, urls: [url] });
    try {
      settings ??= await completed(connection, wanted, choosesIds);
      await new LdapDirectory(connection, settings, clock).probe();
    } finally {
      connection.close();
    }
  }
  return settings!;
}

async function completed(
  connection: LdapConnection,
  wanted: LdapSettings,
  choosesIds: boolean,
): Promise<LdapSettings> {
  const attributes = ['supportedCapabilities', 'defaultNamingContext', 'namingContexts'];
  const [root] = await connection.search({ base: '', attributes });
  const isActiveDirectory =
    root?.bytes('supportedCapabilities').map(String).includes(ACTIVE_DIRECTORY) === true;
  if (wanted.mapsSids && !isActiveDirectory) {
    throw new CliError('only an Active Directory has SIDs', 'add --ids attributes');
  }
  const contexts = root?.bytes('namingContexts').map(String) ?? [];
  const base =
    wanted.base || (root?.text('defaultNamingContext') ?? (contexts.length === 1 ? contexts[0] : undefined));
  if (base === undefined) {
    throw new CliError('the server does not tell where its people are', 'name that entry with --base');
  }
  const settings = {
    ...{ ...wanted, base, isActiveDirectory },
    nameAttribute: wanted.nameAttribute || (isActiveDirectory ? 'sAMAccountName' : 'uid'),
    idAttribute: wanted.idAttribute || (isActiveDirectory ? 'objectGUID' : 'entryUUID'),
  };
  if (isActiveDirectory && choosesIds) {
    const where = { all: [peopleOf(settings), { text: '(uidNumber=*)' }] };
    settings.mapsSids =
      (await connection.search({ base, where, attributes: ['uidNumber'], countMax: 1 })).length === 0;
  }
  const { allowed, administrators } = wanted.policy!;
  const policy = {
    ...wanted.policy!,
    allowed: allowed && (await found(connection, base, allowed)),
    administrators: administrators && (await found(connection, base, administrators)),
  };
  return { ...settings, policy };
}

/**
 * A name is resolved once. Otherwise a person who may make groups somewhere could make one with the
 * name of the administrators.
 */
async function found(connection: LdapConnection, base: string, group: NamedGroup): Promise<NamedGroup> {
  const { name, id } = group;
  if (id !== '') return group;
  const isDn = name.includes('=');
  const where = isDn ? GROUP_CLASSES : { all: [GROUP_CLASSES, ['cn', name] as const] };
  const entries = await connection.search({
    base: isDn ? name : base,
    where,
    attributes: ['objectSid'],
    countMax: 2,
  });
  if (entries.length === 1) return { name, id: groupIdOf(entries[0]!) };
  if (entries.length === 0) throw new CliError(`the directory has no group ${name} below ${base}`);
  throw new CliError(
    `several groups have the name ${name}`,
    `write the DN of one, such as ${entries[0]!.dn}`,
  );
}
