import { type Identity, identityOf } from '../../../core/access/person.ts';
import type { Caller } from '../../../ports/file-system.ts';

/** The user ID mapping of exports(5). */
export interface Squash {
  /** `root`: uid 0 and gid 0 are mapped. `all`: every user is. */
  readonly users: 'root' | 'all';
  /** The anonymous user and group. */
  readonly uid: number;
  readonly gid: number;
}

/** The supplementary groups of a thread. */
export type GroupsOf = (thread: number) => readonly number[];

/** Undefined if the mapping leaves the caller as it is. */
export function squashed(squash: Squash, caller: Caller, groupsOf: GroupsOf): Identity | undefined {
  if (squash.users === 'all') return identityOf(squash.uid, squash.gid);
  if (caller.uid !== 0 && caller.gid !== 0) return undefined;
  const mapGroup = (group: number): number => (group === 0 ? squash.gid : group);
  const gid = mapGroup(caller.gid);
  return {
    uid: caller.uid === 0 ? squash.uid : caller.uid,
    gid,
    isInGroup: (wanted) => wanted === gid || groupsOf(caller.pid).map(mapGroup).includes(wanted),
  };
}

/** As mount options. Two mappings are equal if their texts are. */
export const squashText = (squash: Squash | undefined): string =>
  squash === undefined
    ? 'no_root_squash'
    : `${squash.users}_squash,anonuid=${squash.uid},anongid=${squash.gid}`;
