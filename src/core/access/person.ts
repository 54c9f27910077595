import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';

/** The user and the group to which root is squashed, as in exports(5). */
export const ANONYMOUS_ID = 65_534;

/** A user as the checks of access see her. Uid 0 is root, which needs no check. */
export interface Identity {
  readonly uid: number;
  /** The group of her new files. */
  readonly gid: number;
  isInGroup(gid: number): boolean;
}

class KnownUser implements Identity {
  readonly uid: number;
  readonly gid: number;
  readonly groups: ReadonlySet<number>;

  constructor(uid: number, gid: number, groups: readonly number[]) {
    this.uid = uid;
    this.gid = gid;
    this.groups = new Set([gid, ...groups]);
  }

  isInGroup(gid: number): boolean {
    return this.groups.has(gid);
  }
}

export function identityOf(uid: number, gid: number, groups: readonly number[] = []): Identity {
  return new KnownUser(uid, gid, groups);
}

/** Users of `identityOf` with the same text have the same permissions. */
export function textOfIdentity(user: Identity): string {
  const groups = user instanceof KnownUser ? [...user.groups] : [user.gid];
  return `${user.uid}:${groups.sort((a, b) => a - b)}`;
}

/**
 * The user whose permissions a client has where no kernel names another one, as at a gateway or in
 * a command. Undefined: the client is root.
 */
export function identityOfClient({
  squash,
  groups,
  rootSquash,
}: Pick<ClientRights, 'squash' | 'groups' | 'rootSquash'>): Identity | undefined {
  if (squash === undefined) return rootSquash === true ? identityOf(ANONYMOUS_ID, ANONYMOUS_ID) : undefined;
  return squash.uid === 0 ? undefined : identityOf(squash.uid, squash.gid, groups?.all);
}

/**
 * The user whose permissions a program has with the key of a client. The key of a machine vouches
 * for an ordinary user, as its mount does. Undefined: the program is root.
 */
export function identityOfProgram(
  rights: Pick<ClientRights, 'squash' | 'groups' | 'rootSquash'> | undefined,
  { uid, gid, groups }: { readonly uid: number; readonly gid: number; readonly groups: readonly number[] },
): Identity | undefined {
  if (rights?.rootSquash !== true || rights.squash !== undefined || uid === 0) {
    return rights && identityOfClient(rights);
  }
  const squashed = (group: number): number => (group === 0 ? ANONYMOUS_ID : group);
  return identityOf(uid, squashed(gid), groups.map(squashed));
}
