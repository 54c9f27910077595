import { posix } from 'node:path';
import { FsError, unless } from '../../base/errno.ts';
import type { FileInfo } from '../../client/files/file-info.ts';
import { Files } from '../../client/files/files.ts';
import type { Grant } from '../../core/access/grant.ts';
import { credentialsOf } from '../../core/namespace/credentials.ts';
import type { ClientState } from '../../gen/ringfs/v1/admin.ts';
import type { ClientRights, Owner } from '../../gen/ringfs/v1/namespace.ts';
import { hasOwnLimit, Quotas } from '../../library/quotas.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { formatBytes } from '../../text/output.ts';
import { askForClients, changeRights } from '../cluster-client.ts';
import { type Session, withHints } from '../file-session.ts';
import { accountOf, ownerOfText } from '../owners.ts';
import { addClientKey, addCredential, type Client, named } from './credentials.ts';
import { type Desk, type DeskFlags, deskOf } from './desk.ts';
import { hasPermissions } from './grant.ts';
import { actsAs } from './person.ts';
import { describeRights } from './rights.ts';

/**
 * `ringfs client home`: a directory, its quota, and a login. Each step is atomic, and accepts
 * its own earlier result. The login comes last, so it never works without the quota.
 */

const HOME_MODE = 0o700;
const LABEL = 'web';

export interface HomeFlags extends DeskFlags {
  readonly path?: string;
  readonly owner?: string;
  /** Bytes. */
  readonly quota?: number;
  /** Refuses a name or a uid that the cluster has already. So no earlier token is shown again. */
  readonly onlyNew?: boolean;
}

interface Home {
  readonly name: string;
  readonly path: string;
  readonly owner: Owner;
}

const ownerText = ({ uid, gid }: Owner): string => `${uid}:${gid}`;

/** A name of release 0.4.0 is confined to its home. */
export const homeOf = (rights: Grant | undefined): string | undefined =>
  rights?.home ?? rights?.subtree?.path;

/** Returns the token of the login too. Throws CliError. */
export async function provideHome(name: string, flags: HomeFlags) {
  const desk = deskOf(flags);
  // Without this key, the last step would fail.
  desk.keys();
  const clients = await askForClients(desk.cluster(), undefined);
  const known = named(clients, name)?.rights;
  const path = posix.resolve(flags.path ?? homeOf(known) ?? `/home/${name}`);
  if (path === '/') throw usageError('the root of the tree cannot be a home', 'name a directory with --path');
  const owner = (flags.owner === undefined ? known?.squash : undefined) ?? ownerFor(name, flags.owner);
  if (owner.uid === 0 && known === undefined) {
    throw usageError('the login of a home with the uid 0 would be root', 'name another --owner');
  }
  const home = { name, path, owner };
  if (flags.onlyNew === true) checkNew(home, clients);
  const furnish = async (session: Session): Promise<number | null> => {
    const found = await directoryAt(session, home);
    checkClaims(home, found, clients, desk);
    if (found === undefined) await makeHome(session, home, desk);
    else desk.tell(`${path} exists, and belongs to ${ownerText(found)}`);
    const quotas = new Quotas(session.client.meta, undefined, desk.cluster().login);
    if (flags.quota !== undefined) await quotas.set({ path }, { bytes: flags.quota });
    const { bytes } = (await quotas.get({ path }))[0];
    desk.tell(bytes === null ? `${path} has no quota of its own` : `${path} may hold ${formatBytes(bytes)}`);
    return bytes;
  };
  const hints = { EDQUOT: 'choose a higher --quota' };
  const quota = await (desk.session ? furnish(desk.session) : withHints(flags, hints, furnish));
  const token = await loginOf(home, named(clients, name), flags);
  return { name, path, owner: ownerText(owner), quota, token };
}

/**
 * The directory and the quota for the first login of a person from a directory. A home that has
 * files already keeps its limits. Another login of hers may take each step first. Returns the path.
 * Throws CliError, FsError.
 */
export async function provideFirstHome(
  { name, squash }: ClientRights,
  desk: Desk,
  bytes: number | undefined,
): Promise<string> {
  const [session, path] = [desk.session!, `/home/${name}`];
  const home = { name, path, owner: squash! };
  if ((await directoryAt(session, home)) === undefined) {
    await makeHome(session, home, desk).catch(unless('EEXIST'));
  }
  const found = await directoryAt(session, home);
  if (found === undefined) throw new FsError('EAGAIN', `${path} was removed meanwhile`);
  if (found.uid !== home.owner.uid) {
    throw new CliError(`${path} exists, and belongs to ${ownerText(found)}`);
  }
  const quotas = new Quotas(session.client.meta, undefined, desk.cluster().login);
  if (bytes === undefined || found.size > 0) return path;
  const isLimited = async (): Promise<boolean> => hasOwnLimit((await quotas.get({ path }))[0]);
  if (await isLimited()) return path;
  await quotas.set({ path }, { bytes }).catch(async (error: unknown) => {
    if (!(await isLimited())) throw error;
  });
  return path;
}

/** Throws CliError. */
function checkNew({ name, owner }: Home, clients: readonly ClientState[]): void {
  if (named(clients, name) !== undefined) throw new CliError(`the name ${name} exists already`);
  const other = clients.find(({ rights }) => actsAs(rights, owner.uid))?.rights;
  if (other === undefined) return;
  throw new CliError(
    `${other.name} has the user number ${owner.uid} already, and both would own the same files`,
  );
}

/** Throws CliError. */
function ownerFor(name: string, text: string | undefined): Owner {
  const { uid, gid } =
    text === undefined ? (accountOf(name) ?? {}) : ownerOfText(text.includes(':') ? text : `${text}:`);
  if (uid !== undefined && gid !== undefined) return { uid, gid };
  const problem = text === undefined ? `this machine knows no user ${name}` : 'a home needs a user';
  throw usageError(problem, 'name the owner of the files with --owner UID:GID');
}

/**
 * The path of a home leads through no symbolic link. It also leads through no directory that any
 * user could have made, because its owner could replace the home. Throws CliError.
 */
async function directoryAt({ files }: Session, { path, owner }: Home): Promise<FileInfo | undefined> {
  let found: FileInfo | undefined;
  let walked = '';
  for (const name of path.split('/').slice(1)) {
    walked += `/${name}`;
    found = await files.stat(walked, { followLinks: false }).catch(unless('ENOENT'));
    if (found === undefined) break;
    if (found.type !== 'directory') throw new CliError(`${walked} is no directory`, 'name another --path');
  }
  await files.hasOwnFolder(posix.dirname(path), owner.uid).catch((error: unknown) => {
    if (!(error instanceof FsError) || error.code !== 'EPERM') throw error;
    throw new CliError(error.reason, 'its owner could replace the home; or name another --path');
  });
  return found;
}

/** Refuses to take what is another's, and to change the rights of a name. Throws CliError. */
function checkClaims(
  { name, path, owner }: Home,
  found: FileInfo | undefined,
  clients: readonly ClientState[],
  desk: Desk,
): void {
  const own = named(clients, name)?.rights;
  const former = homeOf(own);
  const isConfined = own?.subtree !== undefined && own.home === undefined;
  const isThere = isConfined ? own.subtree?.ino === found?.ino : found !== undefined;
  if (former !== undefined && posix.resolve(former) === path && !isThere) {
    const anew = `to begin anew with other keys and tokens, first run: ringfs client revoke ${name}`;
    throw found === undefined
      ? new CliError(
          `the home of ${name} was removed`,
          `bring it back with: ringfs undelete ${path}; ${anew}`,
        )
      : new CliError(
          `the home of ${name} was removed, and ${path} is another directory`,
          `move that away, and run: ringfs undelete ${path}; ${anew}`,
        );
  }
  const isSame = (former === undefined || isThere) && own?.squash !== undefined;
  if (own !== undefined && !(isSame && ownerText(own.squash!) === ownerText(owner) && !own.readOnly)) {
    throw new CliError(
      `the client ${name} exists with other rights or another directory: it may ${describeRights(own)}`,
      `for a login with those rights, run: ringfs client token ${name}; to begin anew, first run: ringfs client revoke ${name}`,
    );
  }
  const others = clients.flatMap(({ rights }) => (rights === undefined || rights === own ? [] : [rights]));
  const tenants = others.filter((other) => isWithin(homeOf(other) ?? '/', path));
  if (found !== undefined && found.uid !== owner.uid) {
    const problem = `${path} exists, and belongs to ${ownerText(found)}, not to ${ownerText(owner)}`;
    const [tenant] = tenants;
    if (tenant !== undefined) {
      throw new CliError(
        `${problem}; the client ${tenant.name} has ${homeOf(tenant)}`,
        'name another --path',
      );
    }
    // Only an empty directory is sure to have no files of others.
    const remedy =
      found.size === 0
        ? `to give it to ${name}, first run: ringfs chown ${ownerText(owner)} ${path}`
        : `see whose files it has: ringfs ls -l ${path}`;
    throw new CliError(problem, `name another --path; or ${remedy}`);
  }
  for (const other of others) {
    const host = other.squash && homeOf(other);
    const isHost = host !== undefined && isWithin(path, host);
    if (!isHost && !tenants.includes(other) && other.squash?.uid !== owner.uid) continue;
    desk.tell(
      `warning: the client ${other.name} shares this uid or directory: it may ${describeRights(other)}`,
    );
  }
}

function isWithin(path: string, directory: string): boolean {
  return `${posix.resolve(path)}/`.startsWith(`${posix.resolve(directory)}/`);
}

async function makeHome(session: Session, home: Home, desk: Desk): Promise<void> {
  const [{ files, client }, { path, owner }] = [session, home];
  await files.mkdir(posix.dirname(path), { parents: true });
  // Another user may have been faster.
  await directoryAt(session, home);
  // Made by its owner, so that no interruption leaves a directory of somebody else.
  await new Files({ meta: client.tree, files: client.files }, owner).mkdir(path, { mode: HOME_MODE });
  desk.tell(`made ${path} for ${ownerText(await files.stat(path))}`);
}

/** A token follows from its id. So a repeated command prints the token of the first one. */
async function loginOf(
  { name, path, owner }: Home,
  client: Client | undefined,
  flags: DeskFlags,
): Promise<string> {
  const desk = deskOf(flags);
  const wanted = { ...flags, token: true, label: LABEL };
  // Below the level, a gateway or a leader may check no permissions, and only the path protects.
  const place = (await hasPermissions(flags)) ? { home: path, path: '/' } : { path };
  if (client === undefined) return await addClientKey(name, { ...wanted, ...place, squash: owner });
  const { rights } = client;
  if (place.home !== undefined && homeOf(rights) !== path) {
    await changeRights(desk.cluster(), 'set', rights, { ...rights, home: path });
  }
  const known = credentialsOf(client.rights).find(
    ({ label, isToken }) => label === LABEL && isToken === true,
  );
  if (known === undefined) return await addCredential(client, wanted);
  const key = desk
    .keys()
    .clusterKey.singles.findLast(({ fingerprint }) => fingerprint === (known.issuer ?? fingerprint));
  if (key === undefined) {
    throw new CliError(
      `the token of ${name} is dead, because the cluster key was replaced`,
      `for a new one, first run: ringfs client revoke ${name} --only ${LABEL}`,
    );
  }
  desk.tell(`${name} may ${describeRights(client.rights)}, with the same token as before`);
  return `${key.tokenOf({ role: 'client', name, keyId: known.keyId })}\n`;
}
