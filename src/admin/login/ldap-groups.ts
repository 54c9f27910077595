import { getOrInsert } from '../../base/get-or-insert.ts';
import { GROUPS_MAX } from '../../core/access/grant.ts';
import { type Entry, idOf } from '../../core/login/policy.ts';
import { idOfSid, siblingSid, textOfSid } from '../../core/login/sids.ts';
import type { LdapSettings } from '../../gen/ringfs/v1/login.ts';
import { DirectoryError } from '../../io/login/directory-error.ts';
import type { Condition, LdapConnection, LdapEntry } from '../../io/login/ldap-connection.ts';

/** The ids and the groups of a person, in the two families of LDAP servers. */

export type Ids = Pick<Entry, 'uid' | 'gid' | 'gids' | 'memberships'>;

/** An instance remembers what it has read of groups, so it serves only one login or one check. */
export interface GroupReader {
  idsOf(person: LdapEntry): Promise<Ids>;
}

export const GROUP_CLASSES: Condition = {
  any: ['posixGroup', 'groupOfNames', 'groupOfUniqueNames', 'groupOfMembers', 'group'].map((name) => [
    'objectClass',
    name,
  ]),
};

export const sidOf = (entry: LdapEntry): string | undefined => entry.bytes('objectSid').map(textOfSid)[0];

/** The `id` of a `NamedGroup`. */
export const groupIdOf = (group: LdapEntry): string => sidOf(group) ?? group.dn.toLowerCase();

const listing = (dn: string): Condition[] => [
  ['member', dn],
  ['uniqueMember', dn],
];

/** RFC 2307 lists members by name, and RFC 2307bis by DN, which may be that of a group. */
export class PosixGroups implements GroupReader {
  readonly #connection: LdapConnection;
  readonly #base: string;
  readonly #known = new Map<string, Promise<LdapEntry[]>>();

  constructor(connection: LdapConnection, { base }: LdapSettings) {
    this.#connection = connection;
    this.#base = base;
  }

  async idsOf(person: LdapEntry): Promise<Ids> {
    const gid = idOf(person.text('gidNumber'));
    const byName = person
      .bytes('uid')
      .slice(0, 1)
      .map((name): Condition => ['memberUid', name]);
    const direct = await this.#groups([...byName, ...listing(person.dn)]);
    const primary = gid === undefined ? [] : await this.#remembered(`${gid}`, [['gidNumber', `${gid}`]]);
    const all = new Map([...direct, ...primary].map((group) => [group.dn.toLowerCase(), group]));
    // The loop also visits what it adds, and each group only once.
    for (const { dn } of all.values()) {
      if (all.size > 4 * GROUPS_MAX) throw new DirectoryError(`${person.dn} is in too many nested groups`);
      for (const parent of await this.#remembered(dn, listing(dn))) all.set(parent.dn.toLowerCase(), parent);
    }
    const gids = [...all.values()].flatMap((group) => idOf(group.text('gidNumber')) ?? []);
    return { uid: idOf(person.text('uidNumber')), gid, gids, memberships: [...all.keys()] };
  }

  #remembered(key: string, any: readonly Condition[]): Promise<LdapEntry[]> {
    return getOrInsert(this.#known, key, () => this.#groups(any));
  }

  #groups(any: readonly Condition[]): Promise<LdapEntry[]> {
    const where = { all: [GROUP_CLASSES, { any }] };
    return this.#connection.search({ base: this.#base, where, attributes: ['gidNumber'] });
  }
}

/** Active Directory computes `tokenGroups`, which has the nested groups and the primary one. */
export class WindowsGroups implements GroupReader {
  readonly #connection: LdapConnection;
  readonly #settings: LdapSettings;
  readonly #gids = new Map<string, Promise<number | undefined>>();

  constructor(connection: LdapConnection, settings: LdapSettings) {
    this.#connection = connection;
    this.#settings = settings;
  }

  async idsOf(person: LdapEntry): Promise<Ids> {
    const [computed] = await this.#connection.search({ base: person.dn, attributes: ['tokenGroups'] });
    const groups = computed?.bytes('tokenGroups') ?? [];
    // Each person has her primary group, so an empty list means that it is hidden.
    if (groups.length === 0) {
      throw new DirectoryError(
        `${this.#settings.bindDn} may not read tokenGroups of ${person.dn}; add it to the Windows Authorization Access Group`,
      );
    }
    const memberships = groups.map((bytes) => textOfSid(bytes) ?? '');
    const own = sidOf(person) ?? '';
    const primary = siblingSid(own, Number(person.text('primaryGroupID')));
    if (this.#settings.mapsSids) {
      const gids = memberships.flatMap((sid) => idOfSid(sid) ?? []);
      return { uid: idOfSid(own), gid: idOfSid(primary), gids, memberships };
    }
    const gids: (number | undefined)[] = [];
    for (const [at, sid] of memberships.entries()) {
      gids.push(await getOrInsert(this.#gids, sid, () => this.#gidOf(groups[at]!)));
    }
    const gid = idOf(person.text('gidNumber')) ?? gids[memberships.indexOf(primary)];
    return {
      uid: idOf(person.text('uidNumber')),
      gid,
      gids: gids.flatMap((each) => each ?? []),
      memberships,
    };
  }

  async #gidOf(sid: Buffer): Promise<number | undefined> {
    const search = {
      base: this.#settings.base,
      where: ['objectSid', sid],
      attributes: ['gidNumber'],
    } as const;
    return idOf((await this.#connection.search(search))[0]?.text('gidNumber'));
  }
}
