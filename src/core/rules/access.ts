import { isServerId } from '../../base/address.ts';
import type { BlockRequest } from '../../gen/ringfs/v1/block.ts';
import type { MetaRequest } from '../../gen/ringfs/v1/meta.ts';

/** Which peer may send which request. docs/operate/security.md has the same table. */

/** admin is whoever has the key of the cluster. */
export type PeerRole = 'server' | 'client' | 'admin';

/** The peer of a connection, as its certificate names it. */
export interface Principal {
  readonly role: PeerRole;
  /** Id of the server, name of the client, or host of the administrator. */
  readonly name: string;
  /** Tells apart the keys and tokens of one name. Empty for other roles. */
  readonly keyId: string;
}

const SCHEME = 'ringfs://';
const KEY_ID = /^[0-9a-f]{32}$/;

/** The URI that stands for `principal` in its certificate. */
export const uriOf = ({ role, name, keyId }: Principal): string =>
  `${SCHEME}${role}/${name}${keyId === '' ? '' : `/${keyId}`}`;

/** Undefined if `uri` names no principal. */
export function principalOf(uri: string): Principal | undefined {
  if (!uri.startsWith(SCHEME)) return undefined;
  const [role, name = '', keyId = ''] = uri.slice(SCHEME.length).split('/');
  if ((role !== 'server' && role !== 'client' && role !== 'admin') || !isServerId(name)) return undefined;
  const principal: Principal = { role, name, keyId };
  const complete = role === 'client' ? KEY_ID.test(keyId) : keyId === '';
  return complete && uriOf(principal) === uri ? principal : undefined;
}

export type MetaCase = NonNullable<MetaRequest['body']>['$case'];
export type BlockBody = NonNullable<BlockRequest['body']>;
export type BlockCase = BlockBody['$case'];
export type AdminCase =
  | 'status'
  | 'bootstrap'
  | 'readmit'
  | 'checkReplica'
  | 'raft'
  | 'listBlockNodes'
  | 'changeBlockNodes'
  | 'changeMembers'
  | 'upgrade'
  | 'listClients'
  | 'changeClients'
  | 'followAccounts'
  | 'keepSessions'
  | 'changeOnBehalf'
  | 'manageLinks'
  | 'revokeOwnKey'
  | 'manageKeys'
  | 'renewKey'
  | 'manageInvitations'
  | 'keepVoters'
  | 'backupJob'
  | 'manageAlerts'
  | 'manageSettings'
  | 'saveSettings'
  | 'restore'
  | 'listSessions'
  | 'evict'
  | 'garbage'
  | 'dump';

type Table<Case extends string> = Readonly<Record<Case, readonly PeerRole[]>>;

const ALL: readonly PeerRole[] = ['server', 'client', 'admin'];
const SERVERS: readonly PeerRole[] = ['server'];
const ADMINS: readonly PeerRole[] = ['admin'];
const OPERATION: readonly PeerRole[] = ['server', 'admin'];

/** A server has sessions too: the gateway can be a role of its process. */
export const META_ACCESS: Table<MetaCase> = {
  hello: ALL,
  ping: ALL,
  goodbye: ALL,
  commit: ALL,
  lookup: ALL,
  getAttr: ALL,
  readDir: ALL,
  getChunks: ALL,
  getXattr: ALL,
  getXattrs: ALL,
  listXattr: ALL,
  statFs: ALL,
  topology: ALL,
  knownBlocks: ALL,
  looked: ALL,
  reclaim: ALL,
  paused: ALL,
  recallAck: ALL,
  openInodesReply: ALL,
  getLock: ALL,
  lockWait: ALL,
  releasesFinished: ALL,
  wantDelegation: ALL,
  // The reads of a client that may only read count too, as on a read-only export of NFS.
  noteReads: ALL,
  readAt: ALL,
  listSnapshots: ALL,
  getGuard: ALL,
  readVersions: ALL,
  // Their handlers refuse changes by a client that may only read.
  holdTree: ALL,
  purgeOwn: ALL,
  pathSettings: ALL,
  readChanges: ALL,
  getUsage: ALL,
  listQuotas: ALL,
  // Its handler tells a client only of directories.
  listUsage: ALL,
  wantCredit: ALL,
  returnCredit: ALL,
  changeQuota: ADMINS,
  tiers: ADMINS,
  mirror: ADMINS,
  changeSnapshots: ADMINS,
  blockNodeReport: SERVERS,
  reconcileBlocks: SERVERS,
  readPoint: SERVERS,
  forms: SERVERS,
};

export const BLOCK_ACCESS: Table<BlockCase> = {
  hello: ALL,
  findOwners: ALL,
  get: ALL,
  locate: ALL,
  // Also a single copy, with which a client replaces a bad one. The identifier proves its content.
  put: ALL,
  ring: SERVERS,
  delete: SERVERS,
  confirm: SERVERS,
  digests: SERVERS,
  fragments: SERVERS,
  tier: ADMINS,
  has: OPERATION,
  list: OPERATION,
  verify: OPERATION,
  info: OPERATION,
};

export const ADMIN_ACCESS: Table<AdminCase> = {
  status: ALL,
  bootstrap: SERVERS,
  readmit: SERVERS,
  checkReplica: ADMINS,
  raft: SERVERS,
  listBlockNodes: OPERATION,
  changeBlockNodes: ADMINS,
  changeMembers: ADMINS,
  upgrade: ADMINS,
  listClients: OPERATION,
  changeClients: ADMINS,
  // Servers and gateways report what their user database says.
  followAccounts: OPERATION,
  // Gateways begin and end the sessions of people from a directory.
  keepSessions: OPERATION,
  // A change of clients, invitations or quotas that names a login. on-behalf.ts judges that login.
  changeOnBehalf: OPERATION,
  // Gateways ask for the people who are logged in.
  manageLinks: OPERATION,
  revokeOwnKey: ['client'],
  manageKeys: ADMINS,
  renewKey: ['client'],
  manageInvitations: ADMINS,
  keepVoters: ADMINS,
  backupJob: OPERATION,
  manageAlerts: ADMINS,
  // Each server runs the services, and has the key that opens their settings.
  manageSettings: OPERATION,
  // Servers make the scheduled backups.
  saveSettings: OPERATION,
  restore: ADMINS,
  // A client is told only its own.
  listSessions: ALL,
  evict: ADMINS,
  garbage: ADMINS,
  dump: ADMINS,
};

/**
 * The reason why `principal` may not send a request, for people; undefined if it may. A cluster
 * without keys knows no principals, and refuses nothing.
 */
export function accessRefusal<Case extends string>(
  table: Table<Case>,
  request: Case,
  principal: Principal | undefined,
): string | undefined {
  if (principal === undefined || table[request].includes(principal.role)) return undefined;
  const { role, name } = principal;
  return `${role} ${name} may not send ${request}: only ${table[request].join(' and ')} may`;
}
