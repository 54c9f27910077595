import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';

/** The rights of a name, apart from its keys and tokens. */
export type Grant = Pick<
  ClientRights,
  | 'readOnly'
  | 'subtree'
  | 'squash'
  | 'groups'
  | 'account'
  | 'groupsSource'
  | 'home'
  | 'rootSquash'
  | 'mayPurge'
>;

/** Every field is present, so a spread of the result replaces all rights. */
export const grantOf = (rights: Grant): Grant => ({
  readOnly: rights.readOnly,
  subtree: rights.subtree,
  squash: rights.squash,
  groups: rights.groups,
  account: rights.account,
  groupsSource: rights.groupsSource,
  home: rights.home,
  rootSquash: rights.rootSquash === true ? true : undefined,
  mayPurge: rights.mayPurge === true ? true : undefined,
});

/** A directory is the same if its inode is, because its path follows renames. */
const textOf = (rights: Grant): string =>
  JSON.stringify({
    ...grantOf(rights),
    subtree: rights.subtree?.ino,
    squash: rights.squash && [rights.squash.uid, rights.squash.gid],
  });

export const isSameGrant = (a: Grant, b: Grant): boolean => textOf(a) === textOf(b);

/** Takes what a user database decides from `other`. Undefined unless `rights` follow its uid. */
export function withGroupsOf<Rights extends Grant>(rights: Rights, other: Grant): Rights | undefined {
  const { squash, groups, groupsSource } = other;
  const isFollowed = rights.account !== undefined && squash?.uid === rights.squash?.uid;
  return isFollowed ? { ...rights, squash, groups, groupsSource } : undefined;
}

/** As release 0.4.0 reads these rights. */
export const belowPermissions = <Rights extends Grant>(rights: Rights): Rights => ({
  ...rights,
  ...grantOf({ readOnly: rights.readOnly, subtree: rights.subtree, squash: rights.squash }),
});

/** Whether these rights need `LEVEL.permissions`. A lower level drops `mayPurge` without harm. */
export const needsPermissions = (rights: Grant): boolean =>
  !isSameGrant({ ...rights, mayPurge: undefined }, belowPermissions(rights));

/** Groups of one person. All clients share one row. Active Directory allows about as many. */
export const GROUPS_MAX = 1024;

/** An entry of the user database of one machine. */
export interface Account {
  readonly uid: number;
  /** The login group is the first. */
  readonly groups: readonly [number, ...number[]];
}

/**
 * The rights of a person with the groups of her account. Undefined if the account is not hers. Her
 * gid follows only if it was her login group, because an administrator may have chosen another.
 */
export function withAccount<Rights extends Grant>(
  rights: Rights,
  account: Account | undefined,
): Rights | undefined {
  const { squash, groups } = rights;
  if (account === undefined || account.uid !== squash?.uid) return undefined;
  const gid = squash.gid === groups?.all[0] ? account.groups[0] : squash.gid;
  return {
    ...rights,
    squash: { uid: squash.uid, gid },
    groups: { all: account.groups.slice(0, GROUPS_MAX) },
  };
}
