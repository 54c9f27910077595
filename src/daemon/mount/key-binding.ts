/** What the key of a mount makes of its users. No mount option lifts that. */
import { MountError } from '../../../mount/mount-point.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { unless } from '../../base/errno.ts';
import { ROOT_INO } from '../../base/ids.ts';
import { rightsOver } from '../../client/files/person/tree-rights.ts';
import { type PathStep, pathOfSteps } from '../../client/files/subdirectory.ts';
import type { Squash } from '../../client/vfs/squash/identity.ts';
import { X_OK } from '../../core/access/permission.ts';
import { identityOfClient } from '../../core/access/person.ts';
import type { Topology } from '../../gen/ringfs/v1/meta.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import { CliError } from '../../text/cli-error.ts';
import type { Driver } from './mount-driver.ts';
import type { ParsedOptions } from './options/table.ts';

/** A change of the rights ends no connection, so a mount asks for them at this interval. */
const RIGHTS_POLL_MS = 5_000;

/** Undefined for a key with root's rights. */
export function squashOfKey(rights: ClientRights | undefined): Squash | undefined {
  const user = rights && identityOfClient(rights);
  if (user === undefined) return undefined;
  const { uid, gid } = user;
  if (rights?.squash === undefined) return { users: 'root', uid, gid };
  return { users: 'person', uid, gid, groups: rights.groups?.all ?? [], holder: ownUid() };
}

/**
 * What the options add to the mapping of the key. They may name other ids than the key, if its
 * rights have changed since the mount began.
 */
export function squashBeyond(key: Squash | undefined, options: Squash | undefined): Squash | undefined {
  if (key === undefined || options === undefined) return options;
  if (key.users === 'root') return options.users === 'root' ? undefined : { ...key, users: options.users };
  return options.uid === key.uid && options.gid === key.gid ? { ...options, groups: key.groups } : options;
}

export interface Squashes {
  readonly ofKey: Squash | undefined;
  /** See squashBeyond(). */
  readonly ofOptions: Squash | undefined;
}

/** The mappings of a running mount. They follow the rights of its key. */
export function squashesOf(
  client: Pick<TreeClient, 'presentRights'>,
  options: Squash | undefined,
): () => Squashes {
  let rights: ClientRights | undefined;
  let squashes: Squashes = { ofKey: undefined, ofOptions: options };
  return () => {
    if (rights === client.presentRights) return squashes;
    rights = client.presentRights;
    const ofKey = squashOfKey(rights);
    squashes = { ofKey, ofOptions: squashBeyond(ofKey, options) };
    return squashes;
  };
}

/** For the ready line and `doctor`. */
export function bindingText({ users, uid, gid, groups = [] }: Squash): string {
  if (users === 'root') return `its key squashes root to ${uid}:${gid}`;
  const others = groups.filter((group) => group !== gid);
  return `its key has the rights of ${uid}:${gid}${others.length > 0 ? ` with the groups ${others.join(',')}` : ''}`;
}

/** Throws CliError if an option asks for something else than the key. */
export function checkOptionsOfKey(
  key: Squash | undefined,
  { rootSquash, allSquash, anonUid, anonGid }: ParsedOptions,
): void {
  if (key === undefined) return;
  const refusal = (option: string, advice: string): CliError =>
    new CliError(`this mount cannot have ${option}, because ${bindingText(key)}`, advice);
  const asRoot = 'remove the option, or mount with the key of a name from: ringfs client add NAME --root';
  if (rootSquash === false) throw refusal('no_root_squash', asRoot);
  if (allSquash === false && key.users === 'person') throw refusal('no_all_squash', asRoot);
  if ((anonUid ?? key.uid) === key.uid && (anonGid ?? key.gid) === key.gid) return;
  const option = (anonUid ?? key.uid) === key.uid ? `anongid=${anonGid}` : `anonuid=${anonUid}`;
  const ids = `${anonUid ?? key.uid}:${anonGid ?? key.gid}`;
  const flag = anonUid === 0 ? '--root' : `--squash ${ids}`;
  throw refusal(
    option,
    `remove anonuid and anongid, or mount with the key of a name from: ringfs client add NAME ${flag}`,
  );
}

/**
 * Throws CliError or MountError if a new mount would have more rights than its key. `steps` lead to
 * the directory that it shows.
 */
export async function checkMountOfKey(
  { rights, tree }: Pick<TreeClient, 'rights' | 'tree'>,
  options: ParsedOptions,
  driver: Driver,
  steps: readonly PathStep[],
): Promise<void> {
  const key = squashOfKey(rights);
  checkOptionsOfKey(key, options);
  // That driver does not tell who calls. A mount of an ordinary user lets root not in.
  if (key?.users === 'root' && driver === 'fuse-native' && ownUid() === 0) {
    throw new CliError(
      `this mount needs the driver devfuse, because ${bindingText(key)}`,
      'remove driver=fuse-native, or mount with the key of a name from: ringfs client add NAME --root',
    );
  }
  // A leader of 0.4.0 checks no permissions.
  const person = key?.users === 'person' && rights !== undefined ? identityOfClient(rights) : undefined;
  if (key === undefined || person === undefined) return;
  const checks = rightsOver(tree, person);
  for (const depth of steps.keys()) {
    const above = steps[depth - 1]?.ino ?? tree.root ?? ROOT_INO;
    if ((await checks.access(above, X_OK).catch(unless('EACCES'))) !== undefined) continue;
    const path = pathOfSteps(steps.slice(0, depth));
    throw new MountError('failed', `${bindingText(key)}, who may not enter ${path} in the cluster`);
  }
}

/** Keeps `presentRights` up to date, until the process ends. `onAnswer` must not reject. */
export function followRights(client: TreeClient, onAnswer: (told: Topology) => Promise<void>): void {
  if (client.rights === undefined) return;
  const ask = async (): Promise<void> => {
    // After an outage, the new connection brings the rights too.
    const told = await client.meta.askRights().catch(() => undefined);
    if (told !== undefined) void onAnswer(told);
    followRights(client, onAnswer);
  };
  setTimeout(() => void ask(), RIGHTS_POLL_MS).unref();
}
