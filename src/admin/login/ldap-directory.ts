import { CLOSING_ATTRIBUTES, whyClosed } from '../../core/login/closed-account.ts';
import { idOf, judge, type Verdict } from '../../core/login/policy.ts';
import { REMOVED } from '../../core/login/reasons.ts';
import { bytesOfSid, idOfSid } from '../../core/login/sids.ts';
import type { LdapSettings, LoginPolicy, NamedGroup } from '../../gen/ringfs/v1/login.ts';
import { DirectoryError } from '../../io/login/directory-error.ts';
import { type Condition, LdapConnection, type LdapEntry } from '../../io/login/ldap-connection.ts';
import type { Timers } from '../../ports/clock.ts';
import { GROUP_CLASSES, type GroupReader, PosixGroups, sidOf, WindowsGroups } from './ldap-groups.ts';

type Clock = Pick<Timers, 'wallTime'>;

const ID_ATTRIBUTES = ['uidNumber', 'gidNumber', 'objectSid', 'primaryGroupID'];

interface Account {
  readonly entry: LdapEntry;
  /** In lower case. */
  readonly names: readonly string[];
  readonly uid: number | undefined;
}

/** Connects to the first server that works. Throws DirectoryError. */
export async function connectToLdap(settings: LdapSettings): Promise<LdapConnection> {
  const { urls, authorities, bindDn, bindPassword } = settings;
  const problems: string[] = [];
  for (const url of urls) {
    try {
      return await LdapConnection.open(url, authorities, bindDn, bindPassword);
    } catch (error) {
      if (!(error instanceof DirectoryError)) throw error;
      problems.push(error.message);
    }
  }
  throw new DirectoryError(problems.join('; '));
}

/** Which entries are people. */
export const peopleOf = ({ isActiveDirectory, filter }: LdapSettings): Condition => ({
  all: [
    // This type leaves out the accounts of computers and of trusts.
    isActiveDirectory ? ['sAMAccountType', '805306368'] : ['objectClass', 'posixAccount'],
    ...(filter === '' ? [] : [{ text: filter }]),
  ],
});

/** Connects for the duration of `work`. Throws DirectoryError. */
export async function withLdap<T>(
  settings: LdapSettings,
  clock: Clock,
  work: (directory: LdapDirectory) => Promise<T>,
): Promise<T> {
  const connection = await connectToLdap(settings);
  try {
    return await work(new LdapDirectory(connection, settings, clock));
  } finally {
    connection.close();
  }
}

/** The people of an LDAP server. All calls throw DirectoryError. */
export class LdapDirectory {
  readonly #connection: LdapConnection;
  readonly #settings: LdapSettings;
  readonly #clock: Clock;
  readonly #groups: GroupReader;
  /** The attribute with the name of an account. */
  readonly #account: string;

  constructor(connection: LdapConnection, settings: LdapSettings, clock: Clock) {
    this.#connection = connection;
    this.#settings = settings;
    this.#clock = clock;
    this.#groups = new (settings.isActiveDirectory ? WindowsGroups : PosixGroups)(connection, settings);
    this.#account = settings.isActiveDirectory ? 'sAMAccountName' : 'uid';
  }

  /** Undefined if the name or the password is wrong. It must be the last call. */
  async logIn(typed: string, password: string): Promise<Verdict | undefined> {
    await this.#needGroup(this.#settings.policy!.allowed, '--allow-group');
    const found = await this.#one(this.#named(typed));
    // Her own bind might not be allowed to read groups.
    const verdict = found && (await this.verdictOf(found));
    return found && (await this.#connection.accepts(found.dn, password)) ? verdict : undefined;
  }

  /** As `logIn`, without the password. */
  async byTypedName(typed: string): Promise<Verdict> {
    await this.probe();
    return await this.verdictOf(await this.#one(this.#named(typed)));
  }

  async byAccount(account: string): Promise<Verdict> {
    return await this.verdictOf(await this.#one([this.#account, account]));
  }

  /** By their ids, with one search. */
  async entriesOf(ids: readonly string[]): Promise<ReadonlyMap<string, LdapEntry>> {
    if (ids.length === 0) return new Map();
    const any = ids.map((id): Condition => [this.#settings.idAttribute, Buffer.from(id, 'hex')]);
    return new Map((await this.#people({ any })).map((entry) => [this.idOf(entry), entry]));
  }

  /** The entries with these names of accounts, with one search. */
  async accountsOf(names: readonly string[]): Promise<Account[]> {
    if (names.length === 0) return [];
    const entries = await this.#people({ any: names.map((name): Condition => [this.#account, name]) });
    return entries.map((entry) => ({
      entry,
      names: entry.bytes(this.#account).map((name) => name.toString().toLowerCase()),
      uid: this.#settings.mapsSids ? idOfSid(sidOf(entry) ?? '') : idOf(entry.text('uidNumber')),
    }));
  }

  /** A directory without any person or a group of the policy is broken. That must bar nobody. */
  async probe(): Promise<void> {
    const [any] = await this.#people(peopleOf(this.#settings), 1);
    const { base, idAttribute, policy } = this.#settings;
    if (any === undefined) throw new DirectoryError(`the directory shows no person below ${base}`);
    if (this.idOf(any) === '') {
      throw new DirectoryError(`the directory shows no ${idAttribute} of ${any.dn}`);
    }
    await this.#needGroup(policy!.allowed, '--allow-group');
    await this.#needGroup(policy!.administrators, '--admin-group');
  }

  async #needGroup(group: NamedGroup | undefined, flag: string): Promise<void> {
    if (group === undefined) return;
    const { name, id } = group;
    // A group of Active Directory counts wherever it is in the domain.
    const search = id.startsWith('S-')
      ? {
          base: this.#settings.base.replace(/^.*?(?=\bdc=)/i, ''),
          where: ['objectSid', Buffer.from(bytesOfSid(id))] as const,
        }
      : { base: id, where: GROUP_CLASSES };
    const found = await this.#connection.search({
      ...search,
      attributes: ['cn'],
      countMax: 1,
      mayLack: true,
    });
    if (found.length > 0) return;
    throw new DirectoryError(
      `the directory no longer shows the group ${name}; restore it, or set ${flag} again`,
    );
  }

  #named(typed: string): Condition {
    const { isActiveDirectory, nameAttribute } = this.#settings;
    if (!isActiveDirectory || nameAttribute !== this.#account) return [nameAttribute, typed];
    return typed.includes('@')
      ? ['userPrincipalName', typed]
      : [nameAttribute, typed.replace(/^[^\\]+\\(?=.)/, '')];
  }

  /** A name that two entries have is the name of neither. */
  async #one(where: Condition): Promise<LdapEntry | undefined> {
    const found = await this.#people(where, 2);
    return found.length === 1 ? found[0] : undefined;
  }

  #people(where: Condition, countMax?: number): Promise<LdapEntry[]> {
    const { base, idAttribute } = this.#settings;
    return this.#connection.search({
      ...{ base, where: { all: [peopleOf(this.#settings), where] } },
      attributes: [this.#account, idAttribute, ...ID_ATTRIBUTES, ...CLOSING_ATTRIBUTES],
      ...(countMax !== undefined && { countMax }),
    });
  }

  /** Empty if the entry has none. */
  idOf(entry: LdapEntry): string {
    return entry.bytes(this.#settings.idAttribute)[0]?.toString('hex') ?? '';
  }

  /** Undefined if the account is open. */
  whyClosed(found: LdapEntry): string | undefined {
    return whyClosed((attribute) => found.text(attribute), this.#clock.wallTime().sec * 1_000);
  }

  async verdictOf(
    found: LdapEntry | undefined,
    policy: LoginPolicy = this.#settings.policy!,
  ): Promise<Verdict> {
    if (found === undefined) return { refusal: REMOVED };
    const ldapId = this.idOf(found);
    if (ldapId === '') return { refusal: `the account has no ${this.#settings.idAttribute}` };
    const entry = {
      name: found.text(this.#account) ?? '',
      ldapId,
      closed: this.whyClosed(found),
      ...(await this.#groups.idsOf(found)),
    };
    return judge(entry, policy);
  }
}
