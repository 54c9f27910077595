import { type Identity, identityOf } from '../../../core/access/person.ts';
import type { Caller } from '../../../ports/file-system.ts';

/** The user ID mapping of exports(5), and that of a person's key. */
export interface Squash {
  /**
   * `root`: uid 0 and gid 0 are mapped. `all`: every user is, and so gains the rights of that user.
   * `person`: every user is mapped too, but the kernel still checks each one as herself.
   */
  readonly users: 'root' | 'all' | 'person';
  /** The anonymous user and group, or the person. */
  readonly uid: number;
  readonly gid: number;
  /** The supplementary groups of a person. */
  readonly groups?: readonly number[] | undefined;
  /** With `person`: the user who has mounted. She has the key, whatever her uid is. */
  readonly holder?: number | undefined;
}

/** The supplementary groups of a thread. */
export type GroupsOf = (thread: number) => readonly number[];

const IDENTITIES = new WeakMap<Squash, Identity>();

export interface CallerGroups {
  readonly groupsOf: GroupsOf;
  /** Undefined: a caller with ordinary ids keeps the supplementary group 0. */
  readonly isInRootGroup?: ((caller: Caller) => boolean) | undefined;
}

/** Undefined if the mapping leaves the caller as it is. */
export function squashed(
  squash: Squash,
  caller: Caller,
  { groupsOf, isInRootGroup }: CallerGroups,
): Identity | undefined {
  if (squash.users !== 'root') {
    if (!IDENTITIES.has(squash)) IDENTITIES.set(squash, identityOf(squash.uid, squash.gid, squash.groups));
    return IDENTITIES.get(squash);
  }
  if (caller.uid !== 0 && caller.gid !== 0 && isInRootGroup?.(caller) !== true) return undefined;
  const mapGroup = (group: number): number => (group === 0 ? squash.gid : group);
  const gid = mapGroup(caller.gid);
  let groups: readonly number[] | undefined;
  return {
    uid: caller.uid === 0 ? squash.uid : caller.uid,
    gid,
    isInGroup(wanted) {
      if (wanted === gid) return true;
      groups ??= groupsOf(caller.pid).map(mapGroup);
      return groups.includes(wanted);
    },
  };
}

/** Whether the caller is another user of a person's machine. */
export const isGuest = ({ users, uid, holder }: Squash, caller: Caller): boolean =>
  users === 'person' && caller.uid !== uid && caller.uid !== 0 && caller.uid !== holder;

/** As mount options. Two mappings of options are equal if their texts are. */
export const squashText = (squash: Squash | undefined): string =>
  squash === undefined
    ? 'no_root_squash'
    : `${squash.users}_squash,anonuid=${squash.uid},anongid=${squash.gid}`;
