import { errnoName, FsError } from '../../../base/errno.ts';
import { type Grant, isSameGrant, needsPermissions, withGroupsOf } from '../../../core/access/grant.ts';
import { wayOf } from '../../../core/login/binding.ts';
import { readClient } from '../../../core/namespace/client-shelves.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { findAttrs } from '../../../core/namespace/read.ts';
import type { RowSource } from '../../../core/namespace/types.ts';
import { changeRefusal, nameChangedBy } from '../../../core/rules/on-behalf.ts';
import type { ClientsReply, ClientsRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { ClientRights, Command, Subtree } from '../../../gen/ringfs/v1/namespace.ts';
import type { Login } from '../../../gen/ringfs/v1/on_behalf.ts';
import type { Timers } from '../../../ports/clock.ts';
import { checkLogin } from '../access/on-behalf.ts';
import { checkGrant, checkLevel } from '../replica/check-level.ts';
import { directoryAt } from '../replica/directory-at.ts';
import { proposeCommand } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';
import type { ClientRegistry } from '../requests/client-registry.ts';
import { clusterTime } from '../requests/context.ts';
import { admitPerson } from './admit-person.ts';
import { type ClientConnection, listClients } from './list-clients.ts';

interface ManageClientsComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly clients: ClientRegistry;
  readonly connections: () => readonly ClientConnection[];
  /** Has mounts send their pending changes. */
  readonly flush: () => Promise<unknown>;
  readonly clusterKeys?: (() => readonly string[]) | undefined;
}

type Result = NonNullable<ClientsReply['result']>;

/**
 * Makes a change if the administrator asks for one, and lists clients. A refusal is an answer,
 * and it throws what `Replica.propose` throws.
 */
export async function manageClients(
  { replica, timers, clients, connections, flush, clusterKeys }: ManageClientsComponents,
  { change, onBehalf: login, ...part }: ClientsRequest,
): Promise<Result> {
  try {
    if (change !== undefined && login !== undefined) {
      await checkLogin(replica, login, async (asker) => {
        const target = await readClient(replica.state, nameChangedBy(change));
        return changeRefusal(asker, change, target, clusterKeys?.() ?? []);
      });
    }
    if (change?.$case === 'revoke') {
      await clients.refresh();
      if (clients.table.named(change.value) === undefined) {
        return { $case: 'refused', value: `there is no client ${change.value}` };
      }
    }
    // A mount may have made the directory ahead of the cluster.
    if (change?.$case === 'add' && change.value.subtree !== undefined) await flush();
    if (change?.$case === 'set' && change.value.wanted?.subtree?.ino === 0) await flush();
    if (change?.$case === 'admit') part.only = await admitPerson({ replica, timers, clients }, change.value);
    const command =
      change && change.$case !== 'admit' ? await commandOf(change, { replica, timers }, login) : undefined;
    const refused = command && (await propose(replica, command));
    if (refused !== undefined) return { $case: 'refused', value: refused };
    await replica.readBarrier();
    await clients.refresh();
    const value = await listClients(replica.state, clients.table, connections(), part);
    const keys = clusterKeys?.() ?? [];
    return { $case: 'clients', value: keys.length === 1 ? { ...value, onlyKey: keys[0] } : value };
  } catch (error) {
    if (error instanceof FsError && login !== undefined) return { $case: 'refused', value: error.reason };
    if (error instanceof FsError && change !== undefined && change.$case !== 'revoke') {
      const isPlain = change.$case === 'credentials' || change.$case === 'admit';
      return { $case: 'refused', value: isPlain ? error.reason : error.message };
    }
    throw error;
  }
}

/**
 * A gateway of release 0.4 would let the tokens of a person or a machine act as root. It refuses
 * those of a suspended client.
 */
export function forSender(request: ClientsRequest, { result }: ClientsReply): ClientsReply {
  if (request.checksPermissions === true || result?.$case !== 'clients') return { result };
  const clients = result.value.clients.map(({ rights, ...state }) => ({
    ...state,
    rights: rights && needsPermissions(rights) ? { ...rights, suspended: true } : rights,
  }));
  return { result: { $case: 'clients', value: { ...result.value, clients } } };
}

/** Throws FsError ENOENT, ENOTDIR if the path of a client leads to no directory. */
async function commandOf(
  change: Exclude<ClientsRequest['change'], { $case: 'admit' } | undefined>,
  { replica, timers }: Pick<ManageClientsComponents, 'replica' | 'timers'>,
  login: Login | undefined,
): Promise<NonNullable<Command['body']>> {
  if (change.$case === 'revoke') return { $case: 'removeClient', value: { name: change.value } };
  await replica.readBarrier();
  const { state } = replica;
  if (change.$case === 'resume') {
    const client = await readClient(state, change.value);
    if (client === undefined) throw new FsError('ENOENT', `there is no client ${change.value}`);
    return { $case: 'setClient', value: { client: { ...client, suspended: undefined } } };
  }
  const added = clusterTime(timers);
  if (change.$case === 'person') {
    const asked = change.value.change?.$case ?? '';
    if (!['endSession', 'unbind', 'home'].includes(asked)) {
      throw new FsError('EINVAL', 'only the leader does that');
    }
    return { $case: 'changeLogin', value: { ...change.value, nowSec: added.sec } };
  }
  if (change.$case === 'credentials') {
    const { name, change: asked } = change.value;
    const maker = login?.name === name ? login.keyId : undefined;
    const timed = asked?.$case === 'add' ? { ...asked, value: { ...asked.value, added, maker } } : asked;
    return { $case: 'changeCredentials', value: { name, change: timed } };
  }
  if (change.$case !== 'add') {
    await checkLevel(state, LEVEL.permissions, 'a change of rights that keeps the keys needs');
    const { seen, wanted } = change.value;
    if (seen === undefined || wanted === undefined) throw new FsError('EINVAL', 'incomplete');
    const isManual = change.$case === 'set';
    const next = isManual ? await placed(state, seen, wanted) : withGroupsOf(seen, wanted);
    if (next === undefined) throw new FsError('EINVAL', `${seen.name} follows no such account`);
    checkActor(await readClient(state, seen.name), seen, next);
    return { $case: 'changeRights', value: { seen, wanted: { ...next, added }, isManual } };
  }
  await checkGrant(state, change.value);
  const { subtree, ...rights } = change.value;
  // A command of release 0.4 lacks the field, and must not make a machine root.
  const earlier = await readClient(state, rights.name);
  const isMachine = rights.squash === undefined && (rights.rootSquash ?? earlier?.rootSquash) === true;
  const rootSquash = isMachine ? true : undefined;
  const credentials = rights.credentials && {
    all: rights.credentials.all.map((each) => ({ ...each, added })),
  };
  checkActor(earlier, earlier, rights);
  // Her sessions and their links end with her keys and tokens. The directory still decides on her.
  const directory = earlier?.directory && { ...earlier.directory, sessions: [], pageKeyId: '' };
  const client: ClientRights = { ...rights, rootSquash, suspended: undefined, added, credentials, directory };
  if (subtree !== undefined) {
    client.subtree =
      subtree.ino === 0
        ? { ...subtree, ino: await directoryAt(state, subtree.path, 'be the path of a client') }
        : await keptSubtree(state, rights.name, subtree);
  }
  return { $case: 'setClient', value: { client } };
}

/** Throws FsError EPERM if a change would replace what a directory says of `stored`. */
function checkActor(stored: ClientRights | undefined, seen: Grant | undefined, wanted: Grant): void {
  const actorOf = ({ squash, groups, account }: Grant): Grant => ({
    readOnly: false,
    squash,
    groups,
    account,
  });
  if (stored === undefined || wayOf(stored) === undefined) return;
  if (isSameGrant(actorOf(seen ?? stored), actorOf(wanted))) return;
  throw new FsError(
    'EPERM',
    `the uid and the groups of ${stored.name} come from a directory; change them there`,
  );
}

/** `wanted` with the inode of its directory. Throws FsError ENOENT, ENOTDIR. */
async function placed(state: RowSource, seen: ClientRights, wanted: ClientRights): Promise<ClientRights> {
  const { subtree } = wanted;
  if (subtree === undefined || subtree.ino === seen.subtree?.ino) return wanted;
  const ino = await directoryAt(state, subtree.path, 'be the path of a client');
  return { ...wanted, subtree: { ...subtree, ino } };
}

/**
 * The directory that a client has already. Its path may lead to another directory by now. Throws
 * FsError ENOENT.
 */
async function keptSubtree(state: RowSource, name: string, { ino, path }: Subtree): Promise<Subtree> {
  const kept = (await readClient(state, name))?.subtree;
  if (kept?.ino === ino && (await findAttrs(state, [ino])).some(({ nlink }) => nlink > 0)) return kept;
  throw new FsError('ENOENT', `${name} has its directory no longer; name one with --path`, { path });
}

/** Returns the reason if the state machine refuses the command. */
async function propose(replica: Replica, command: NonNullable<Command['body']>): Promise<string | undefined> {
  const { body } = (await proposeCommand(replica, command)).outcome.result;
  if (body?.$case !== 'rejected') return undefined;
  return `${errnoName(body.value.errno)}: ${body.value.detail}`;
}
