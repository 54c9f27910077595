import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { status } from '@grpc/grpc-js';
import { deferred } from '../../src/base/async.ts';
import { ERRNO } from '../../src/base/errno.ts';
import { LEVEL_MIN } from '../../src/core/namespace/level.ts';
import type { AdminCase, BlockBody, BlockCase, MetaCase, PeerRole } from '../../src/core/rules/access.ts';
import { blockRefusal } from '../../src/core/rules/client-rights.ts';
import { ClientTable } from '../../src/core/rules/client-table.ts';
import { ServerStatus } from '../../src/gen/ringfs/v1/admin.ts';
import { BlockErrorCode, BlockRequest } from '../../src/gen/ringfs/v1/block.ts';
import { MetaRequest } from '../../src/gen/ringfs/v1/meta.ts';
import type { ClientRights } from '../../src/gen/ringfs/v1/namespace.ts';
import {
  AdminService,
  BlockService,
  HealthService,
  MetaService,
  RaftService,
} from '../../src/gen/ringfs/v1/service.ts';
import { callAdmin } from '../../src/io/grpc/admin-client.ts';
import { blockConnector, metaConnector } from '../../src/io/grpc/connectors.ts';
import { openClient } from '../../src/io/grpc/open-client.ts';
import { type AdminHandlers, GrpcServer } from '../../src/io/grpc/server.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { formatClientKey, issueClientKey } from '../../src/io/tls/client-key.ts';
import { ClusterKey, formatClusterKey } from '../../src/io/tls/cluster-key.ts';
import { guestKeys, issuePass } from '../../src/io/tls/guest.ts';
import { KeyRing } from '../../src/io/tls/key-ring.ts';
import { setProcessKeys } from '../../src/io/tls/process-keys.ts';
import type { AuditEvent } from '../../src/ports/audit.ts';
import type { TlsKeys } from '../../src/ports/transport-keys.ts';
import { afterHello } from '../../src/server/block/greeting.ts';
import { Events } from '../support/clock/events.ts';
import { leaderFixture, type MetaServerFixture } from '../support/meta/meta-server-fixture.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';

/**
 * Who may send what, over real connections with certificates. The tables repeat
 * docs/operate/security.md, not the code: s server, c client, a administrator.
 */

const META: Readonly<Record<MetaCase, string>> = {
  hello: 'sca',
  ping: 'sca',
  goodbye: 'sca',
  commit: 'sca',
  lookup: 'sca',
  getAttr: 'sca',
  readDir: 'sca',
  getChunks: 'sca',
  getXattr: 'sca',
  getXattrs: 'sca',
  listXattr: 'sca',
  statFs: 'sca',
  topology: 'sca',
  knownBlocks: 'sca',
  looked: 'sca',
  reclaim: 'sca',
  paused: 'sca',
  recallAck: 'sca',
  openInodesReply: 'sca',
  getLock: 'sca',
  lockWait: 'sca',
  releasesFinished: 'sca',
  wantDelegation: 'sca',
  noteReads: 'sca',
  readAt: 'sca',
  listSnapshots: 'sca',
  getUsage: 'sca',
  listUsage: 'sca',
  listQuotas: 'sca',
  wantCredit: 'sca',
  returnCredit: 'sca',
  changeQuota: 'a',
  getGuard: 'sca',
  readVersions: 'sca',
  holdTree: 'sca',
  purgeOwn: 'sca',
  pathSettings: 'sca',
  readChanges: 'sca',
  changeSnapshots: 'a',
  blockNodeReport: 's',
  reconcileBlocks: 's',
  readPoint: 's',
  forms: 's',
  mirror: 'a',
  tiers: 'a',
};
const BLOCK: Readonly<Record<BlockCase, string>> = {
  hello: 'sca',
  findOwners: 'sca',
  get: 'sca',
  locate: 'sca',
  put: 'sca',
  ring: 's',
  delete: 's',
  confirm: 's',
  digests: 's',
  has: 'sa',
  list: 'sa',
  verify: 'sa',
  info: 'sa',
  fragments: 's',
  tier: 'a',
};
/** The path of each method, and a request for it. */
const ADMIN: Readonly<Record<AdminCase, readonly [who: string, path: string, request: readonly number[]]>> = {
  status: ['sca', 'Admin/Status', []],
  bootstrap: ['s', 'Admin/Bootstrap', []],
  readmit: ['s', 'Admin/Readmit', []],
  checkReplica: ['a', 'Admin/CheckReplica', []],
  raft: ['s', 'Raft/Messages', []],
  listBlockNodes: ['sa', 'Admin/ManageBlockNodes', []],
  changeBlockNodes: ['a', 'Admin/ManageBlockNodes', [0x0a, 0]],
  changeMembers: ['a', 'Admin/ChangeMembers', []],
  upgrade: ['a', 'Admin/Upgrade', []],
  listClients: ['sa', 'Admin/ManageClients', []],
  changeClients: ['a', 'Admin/ManageClients', [0x12, 0]],
  keepSessions: ['sa', 'Admin/ManageClients', [0xca, 0x08, 0]],
  followAccounts: ['sa', 'Admin/ManageClients', [0xa2, 0x08, 0]],
  changeOnBehalf: ['sa', 'Admin/ManageClients', [0x12, 0, 0xe2, 0x08, 0]],
  manageLinks: ['sa', 'Admin/ManageLinks', []],
  revokeOwnKey: ['c', 'Admin/RevokeOwnKey', []],
  manageKeys: ['a', 'Admin/ManageKeys', []],
  renewKey: ['c', 'Admin/RenewKey', []],
  manageInvitations: ['a', 'Admin/ManageInvitations', []],
  keepVoters: ['a', 'Admin/KeepVoters', []],
  backupJob: ['sa', 'Admin/BackupJob', []],
  manageAlerts: ['a', 'Admin/ManageAlerts', []],
  manageSettings: ['sa', 'Admin/ManageSettings', []],
  saveSettings: ['sa', 'Admin/ManageRestore', [0x0a, 0]],
  restore: ['a', 'Admin/ManageRestore', []],
  evict: ['a', 'Admin/Evict', []],
  listSessions: ['sca', 'Admin/ListSessions', []],
  garbage: ['a', 'Admin/Garbage', []],
  dump: ['a', 'Admin/Dump', []],
};
/** For machines under load. */
const PATIENT = { connectTimeoutMs: 60_000 };
/** They have no reply. */
const ONE_WAY: readonly string[] = ['recallAck', 'openInodesReply'];

const SECRET = formatClusterKey(new Uint8Array(32).fill(1));
const LETTERS = { server: 's', client: 'c', admin: 'a' } as const;
const ROLES: readonly PeerRole[] = ['server', 'client', 'admin'];

const alice = issueClientKey(ClusterKey.parse(SECRET), 'alice', Date.now());
const RIGHTS: ClientRights = {
  name: 'alice',
  keyId: alice.principal.keyId,
  readOnly: false,
  squash: undefined,
  added: undefined,
};

/** An empty request of each kind that the wire format knows. */
function requests<Body extends { readonly $case: string }>(codec: {
  decode(bytes: Uint8Array): { body?: Body | undefined };
}): Body[] {
  const numbers = Array.from({ length: 200 }, (_, i) => i + 1);
  return numbers.flatMap((field) => {
    const tag = (field << 3) | 2;
    const bytes = tag < 0x80 ? [tag, 0] : [(tag & 0x7f) | 0x80, tag >>> 7, 0];
    // Field 1 is the id, which has another wire type.
    return field === 1 ? [] : (codec.decode(Uint8Array.from(bytes)).body ?? []);
  });
}

let folder = '';
let grpc: GrpcServer;
let admin: AdminHandlers;
let meta: MetaServerFixture;
let address = '';
const rings = new Map<PeerRole, KeyRing>();
const audited = new Events<AuditEvent>();

before(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'ringfs-access-'));
  for (const role of ROLES) {
    const file = path.join(folder, role);
    writeFileSync(file, role === 'client' ? formatClientKey(alice) : SECRET, { mode: 0o600 });
    rings.set(role, new KeyRing(new SystemTimers(), file, { role, name: 's2', keyId: '' }));
  }
  meta = await leaderFixture();
  await meta.server.clients({ change: { $case: 'add', value: RIGHTS } });
  const table = new ClientTable({ clients: [RIGHTS], version: 1 });
  grpc = new GrpcServer({
    logger: new RecordingLogger(),
    keys: rings.get('server'),
    audit: { note: audited.add },
  });
  grpc.addMeta(meta.server.accept);
  const served = async () => ({ $case: 'put' as const, value: { durableCopies: 0, existed: false } });
  grpc.addBlock(({ principal }) => afterHello('', served, (body) => blockRefusal(body, principal, table)));
  grpc.addHealth(() => assert.fail('no test may reach the service Health'));
  grpc.addRaft({ onMessages: () => undefined, onSnapshot: async () => undefined });
  const reached = (): Promise<never> => Promise.reject(new Error('reached'));
  admin = {
    status: reached,
    changeMembers: reached,
    upgrade: reached,
    readmit: reached,
    checkReplica: reached,
    dump: reached,
    garbage: reached,
    manageBlockNodes: reached,
    clients: reached,
    sessions: reached,
    links: reached,
    revokeOwnKey: reached,
    keys: reached,
    renewKey: reached,
    invitations: reached,
    redeem: reached,
    keepVoters: reached,
    backupJob: reached,
    alerts: reached,
    settings: reached,
    evict: reached,
    restore: reached,
    bootstrap: reached,
  };
  grpc.addAdmin(admin);
  address = `127.0.0.1:${await grpc.listen('127.0.0.1:0')}`;
});
after(() => {
  grpc.close();
  rmSync(folder, { recursive: true });
});

/** The wire form of a stream with one request is that of a unary call. */
async function statusOf(
  method: string,
  request: readonly number[],
  keys: TlsKeys | undefined,
): Promise<status> {
  const { client, destroy } = openClient(address, keys);
  const same = (bytes: Buffer): Buffer => bytes;
  const call = client.makeBidiStreamRequest(`/ringfs.v1.${method}`, same, same);
  const ended = deferred<status>();
  call.on('data', () => undefined);
  call.on('error', () => undefined);
  call.on('status', ({ code }) => ended.resolve(code));
  call.write(Buffer.from(request));
  call.end();
  const code = await ended.promise;
  destroy();
  assert.notEqual(code, status.UNIMPLEMENTED, method);
  return code;
}

const adminRefuses = async (method: string, request: readonly number[], role: PeerRole): Promise<boolean> =>
  (await statusOf(method, request, rings.get(role))) === status.PERMISSION_DENIED;

describe('who may send what', () => {
  it('to a metadata server', async () => {
    const all = requests(MetaRequest);
    assert.deepEqual(all.map(({ $case }) => $case).sort(), Object.keys(META).sort());
    for (const role of ROLES) {
      const connection = await metaConnector(rings.get(role)).connect(address, PATIENT);
      for (const body of all.filter(({ $case }) => !ONE_WAY.includes($case))) {
        const reply = await connection.call(body);
        const refused = reply.$case === 'error' && reply.value.errno === ERRNO.EACCES;
        assert.equal(refused, !META[body.$case].includes(LETTERS[role]), `${role} ${body.$case}`);
      }
      connection.close();
    }
  });

  it('to a block node', async () => {
    const all = requests<BlockBody>(BlockRequest);
    assert.deepEqual(all.map((body) => body.$case).sort(), Object.keys(BLOCK).sort());
    for (const role of ROLES) {
      const connection = await blockConnector(rings.get(role)).connect(address, PATIENT);
      await connection.call({ $case: 'hello', value: { clusterId: '', from: 'test' } });
      for (const body of all) {
        const reply = await connection.call(body);
        const refused = reply.$case === 'error' && reply.value.code === BlockErrorCode.DENIED;
        assert.equal(refused, !BLOCK[body.$case].includes(LETTERS[role]), `${role} ${body.$case}`);
      }
      connection.close();
    }
  });

  it('to the services for operators and for Raft', async () => {
    for (const [name, [who, method, request]] of Object.entries(ADMIN)) {
      for (const role of ROLES) {
        const refused = await adminRefuses(method, request, role);
        assert.equal(refused, !who.includes(LETTERS[role]), `${role} ${name}`);
      }
    }
  });
});

describe('the guest of an invitation', () => {
  const guest = guestKeys(issuePass(ClusterKey.parse(SECRET), Math.floor(Date.now() / 1000)));

  it('is refused by every other method of every service', async () => {
    const services = [AdminService, BlockService, HealthService, MetaService, RaftService];
    const methods = services.flatMap((service) =>
      Object.values(service).map((method) => method.path.replace('/ringfs.v1.', '')),
    );
    assert.ok(methods.length >= 20);
    for (const method of methods.filter((each) => each !== 'Admin/Redeem')) {
      assert.equal(await statusOf(method, [], guest), status.UNAUTHENTICATED, method);
    }
  });

  it('is the only peer that may redeem', async () => {
    assert.equal(await statusOf('Admin/Redeem', [], guest), status.INVALID_ARGUMENT);
    for (const role of ROLES) assert.ok(await adminRefuses('Admin/Redeem', [], role), role);
  });
});

describe('the audit log', () => {
  const has = (events: readonly AuditEvent[], wanted: Partial<AuditEvent>, role?: PeerRole): boolean =>
    events.some(
      (event) =>
        event.who?.role === role && Object.entries(wanted).every(([k, v]) => Reflect.get(event, k) === v),
    );

  it('has each request that a server refuses', async () => {
    for (const [name, [who, method, request]] of Object.entries(ADMIN)) {
      for (const role of ROLES) {
        audited.seen.length = 0;
        await adminRefuses(method, request, role);
        const refusal = { action: 'access', target: name, outcome: 'refused' } as const;
        assert.equal(has(audited.seen, refusal, role), !who.includes(LETTERS[role]), `${role} ${name}`);
      }
    }
    const connection = await metaConnector(rings.get('client')).connect(address, PATIENT);
    await connection.call({ $case: 'readPoint', value: {} });
    connection.close();
    assert.ok(has(meta.audited, { action: 'access', target: 'readPoint', outcome: 'refused' }, 'client'));
  });

  it('has the changes that fail', async () => {
    await adminRefuses('Admin/ManageClients', [0x12, 1, 0x78], 'admin');
    await adminRefuses('Admin/Dump', [], 'admin');
    assert.ok(has(audited.seen, { action: 'client.revoke', target: 'x', outcome: 'failed' }, 'admin'));
    assert.ok(has(audited.seen, { action: 'dump', outcome: 'failed' }, 'admin'));
  });

  it('has connections without a certificate of the cluster, but no probes of the port', async () => {
    audited.seen.length = 0;
    const [host, port] = ['127.0.0.1', Number(address.split(':')[1])];
    const probe = connectTcp({ host, port }, () => probe.end());
    await once(probe.resume(), 'close');
    const stranger = connectTls({ host, port, rejectUnauthorized: false, ALPNProtocols: ['h2'] });
    stranger.on('error', () => undefined);
    const [event] = await audited.atLeast(1);
    assert.equal(event?.action, 'connect');
    assert.match(String(event?.reason), /^no certificate of this cluster/);
    assert.match(String(event?.from), /^127\.0\.0\.1:\d+$/);
    stranger.destroy();
  });
});

describe('the status of a server', () => {
  it('names silent clients to administrators, but not to a client', async (t) => {
    const silentClients = {
      clients: [
        {
          session: 1,
          name: 'host:7:/mnt',
          remote: '',
          silentMs: 5_000,
          hasLocks: true,
          hasDelegations: false,
          waitMs: 90_000,
        },
      ],
    };
    const all = { ...ServerStatus.decode(new Uint8Array(0)), silentClients };
    t.mock.method(admin, 'status', () => Promise.resolve(all));
    t.after(() => setProcessKeys(undefined));
    for (const role of ['admin', 'client'] as const) {
      setProcessKeys(rings.get(role));
      const answer = await callAdmin(address, 'status', {}, PATIENT.connectTimeoutMs);
      assert.deepEqual(answer.silentClients, role === 'admin' ? silentClients : undefined);
    }
  });
});

describe('a client that is revoked', () => {
  it('is disconnected at once, and its key stays refused when the name is used again', async () => {
    const closed = deferred();
    const connector = metaConnector(rings.get('client'));
    const hello = {
      $case: 'hello' as const,
      value: {
        session: 0,
        nonce: new Uint8Array(16),
        client: '',
        clusterId: '',
        observer: false,
        levelMax: LEVEL_MIN,
      },
    };
    const connection = await connector.connect(address, { ...PATIENT, onClose: () => closed.resolve() });
    assert.equal((await connection.call(hello)).$case, 'hello');
    await meta.server.clients({ change: { $case: 'revoke', value: 'alice' } });
    await closed.promise;
    const another = { ...RIGHTS, keyId: 'f'.repeat(32) };
    await meta.server.clients({ change: { $case: 'add', value: another } });
    const again = await (await connector.connect(address, PATIENT)).call(hello);
    assert.equal(again.$case === 'error' && again.value.errno, ERRNO.EACCES);
  });
});
