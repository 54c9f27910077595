import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { ClusterClient } from '../../src/admin/cluster-client.ts';
import { useAdministratorKeys } from '../../src/admin/discovery/keys.ts';
import { beginCluster, enrolServer } from '../../src/admin/enrol.ts';
import { awaitSurvival } from '../../src/admin/health/survival.ts';
import {
  InvitationRefused,
  type Newcomer,
  newClaim,
  readInvitation,
  redeem,
  type Welcome,
} from '../../src/admin/invitations/redeem.ts';
import { newKeyFile } from '../../src/admin/new-keys.ts';
import { retireClient, retireServer } from '../../src/admin/retire.ts';
import { callAdmin } from '../../src/io/grpc/admin-client.ts';
import { ClusterKey } from '../../src/io/tls/cluster-key.ts';
import { issuePass, unseal } from '../../src/io/tls/guest.ts';
import { formatInvitation } from '../../src/io/tls/invitation.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';
import { ServerGroup, type ServerHandle } from '../support/processes/server-group.ts';
import { until } from '../support/processes/test-cluster.ts';

useCommandThread();

const PATIENCE_MS = 120_000;

/** The cases are the life of one cluster, in order. Its content is encrypted. */
describe('a cluster that grows by invitations, and shrinks again', () => {
  const fullKey = newKeyFile(true);
  const serverKey = `${fullKey.split('\n')[0]}\n`;
  const content = randomBytes(300_000).toString('hex');
  const secrets = fullKey.trim().split('\n');
  const handles: ServerHandle[] = [];
  let group: ServerGroup;
  let living = ['s1'];

  function file(name: string, text?: string): string {
    const at = path.join(group.root, name);
    if (text !== undefined) writeFileSync(at, text, { mode: 0o600 });
    return at;
  }
  const flags = (key = 'admin.key'): string[] => ['--servers', group.addresses(living), '--key', file(key)];
  const addresses = (): string[] => living.map((id) => group.address(id));
  const cluster = (): ClusterClient => new ClusterClient(addresses(), PATIENCE_MS);
  const survival = async (): Promise<string> => (await awaitSurvival(addresses(), PATIENCE_MS)).sentence;
  const voters = async (): Promise<string[]> =>
    (await cluster().members()).filter(({ role }) => role !== 'learner').map(({ id }) => id);
  const logs = (): string => handles.map(({ stdout, stderr }) => stdout + stderr).join('');
  const records = async (): Promise<{ id: string; state: string; usedBy: string[] }[]> =>
    JSON.parse(await succeeds('invite', 'list', '--json', ...flags())).invitations;

  async function invite(...args: string[]): Promise<string> {
    const text = (await succeeds('invite', ...args, ...flags())).trim();
    secrets.push(text.slice(-40));
    return text;
  }

  function use(text: string, name: string, more: Partial<Newcomer> = {}): Promise<Welcome> {
    const claim = more.claim ?? newClaim();
    secrets.push(claim);
    const address = /^s\d$/.test(name) ? group.address(name) : undefined;
    return redeem(readInvitation(text), { name, address, ...more, claim }, PATIENCE_MS);
  }

  async function refused(reason: RegExp, ...args: Parameters<typeof use>): Promise<void> {
    // An invitation may expire meanwhile.
    const uses = async (): Promise<string[][]> => (await records()).map(({ id, usedBy }) => [id, ...usedBy]);
    const earlier = await uses();
    await assert.rejects(use(...args), (error) => {
      assert.ok(error instanceof InvitationRefused, String(error));
      assert.match(error.message, reason);
      return true;
    });
    assert.deepEqual(await uses(), earlier);
  }

  async function start(id: string, join: string[] | undefined, ...more: string[]): Promise<void> {
    const handle = group.start(id, { ...(join && { join }), flags: ['--key', file(`${id}.key`), ...more] });
    handles.push(handle);
    await handle.ready();
  }

  async function join(id: string, text: string): Promise<string> {
    const { keyFile, roles, rejoin, replicas } = await use(text, id);
    assert.deepEqual([keyFile, roles, replicas], [serverKey, ['meta', 'block'], undefined]);
    file(`${id}.key`, keyFile);
    await start(id, living.slice(0, 1), ...(rejoin ? ['--rejoin'] : []));
    const { role } = await enrolServer(cluster(), { id, address: group.address(id) });
    living.push(id);
    return role;
  }

  async function leave(id: string): Promise<void> {
    assert.equal((await retireServer(cluster(), id, { json: true })).last, false);
    await group.kill(id);
    living = living.filter((each) => each !== id);
    assert.match((await retireServer(cluster(), id, {})).line, /not in the cluster any more/);
  }

  const hasFile = async (key?: string, name = '/home/file'): Promise<void> =>
    assert.ok((await succeeds('cat', name, ...flags(key))) === content);

  before(async () => {
    group = await ServerGroup.make(1, 5);
    file('s1.key', fullKey);
    useAdministratorKeys(file('admin.key', fullKey));
    await start('s1', undefined);
    await beginCluster(cluster());
    await succeeds('mkdir', '/home', ...flags());
    await succeeds('put', file('local', content), '/home/file', ...flags());
  });
  after(async () => {
    useAdministratorKeys(undefined);
    await group.close();
  });

  it('gives a client a key with its rights and the content key, and repeats that only for it', async () => {
    const [text, claim] = [await invite('client', '--root', '--read-only', '--path', '/home'), newClaim()];
    assert.equal((await use(text, 'laptop', { dryRun: true })).keyFile, '');
    const lost = await use(text, 'laptop', { claim });
    assert.deepEqual([lost.readOnly, lost.path, lost.roles], [true, '/home', []]);
    assert.doesNotMatch(lost.keyFile, /rfs1\./);
    file('laptop.key', (await use(text, 'laptop', { claim })).keyFile);
    await hasFile('laptop.key', '/file');
    await fails(/only read|read-only/i, 'mkdir', '/new', ...flags('laptop.key'));
    await fails(/may not do this/, 'invite', 'server', ...flags('laptop.key'));
    await refused(/used already, by laptop/, text, 'laptop');
    await refused(/has a client laptop already/, await invite('client'), 'laptop');
    await fails(
      /lacks their content key/,
      'invite',
      'client',
      ...flags(path.basename(file('bare.key', serverKey))),
    );

    useAdministratorKeys(file('laptop.key'));
    try {
      await retireClient(cluster());
      await fails(/refuses the key/, 'ls', '/', ...flags('laptop.key'));
      file('next.key', (await use(await invite('client', 'laptop', '--root'), 'other-name')).keyFile);
      // The former key does not end the newer one of its name.
      await retireClient(cluster());
    } finally {
      useAdministratorKeys(file('admin.key'));
    }
    await hasFile('next.key');
    await refused(/key of laptop has ended/, text, 'laptop', { claim });
  });

  it('keeps the content key from an invitation with a dump, and later also with the cluster key', async () => {
    const line = fullKey.split('\n')[1]!;
    const { invitationWrap } = ClusterKey.parse(fullKey);
    /** Tries each place of a new dump. Sealing and wrapping each add a nonce and a tag. */
    async function reveals(text: string, hasClusterKey: boolean): Promise<boolean> {
      const { pass, id } = readInvitation(text);
      const out = file(`${newClaim()}.dump`);
      await succeeds('meta', 'dump', '--out', out, ...flags());
      const dump = readFileSync(out);
      const [start, length] = [dump.indexOf(id), line.length + (hasClusterKey ? 56 : 28)];
      assert.ok(start > 0);
      return Array.from({ length: 500 }, (_, at) => dump.subarray(start + at, start + at + length)).some(
        (part) => {
          try {
            return unseal(pass, hasClusterKey ? invitationWrap.unwrap(part) : part) === line;
          } catch {
            return false;
          }
        },
      );
    }
    const [text, claim] = [await invite('client', '--uses', '2'), newClaim()];
    await use(text, 'desk1', { claim });
    assert.deepEqual([await reveals(text, false), await reveals(text, true)], [false, true]);
    await use(text, 'desk2');
    assert.deepEqual([await reveals(text, false), await reveals(text, true)], [false, false]);
    assert.ok((await use(text, 'desk1', { claim })).keyFile.includes(line));
    const brief = await invite('client', '--expires', '1s');
    await until('the leader has dropped the key', async () => !(await reveals(brief, true)));
  });

  it('refuses invitations that are expired, revoked, unknown, foreign or of the other kind', async () => {
    const [brief, revoked, ofClient] = [
      await invite('server', '--expires', '1s'),
      await invite('server'),
      await invite('client'),
    ];
    await succeeds('invite', 'revoke', readInvitation(revoked).id, ...flags());
    await refused(/was revoked/, revoked, 's2');
    await refused(
      /is for a client/,
      formatInvitation('server', readInvitation(ofClient).pass, addresses()),
      's2',
    );
    const madeWith = (key: string): string =>
      formatInvitation(
        'server',
        issuePass(ClusterKey.parse(key), Math.floor(Date.now() / 1000) + 3_600),
        addresses(),
      );
    await refused(/does not know this invitation/, madeWith(fullKey), 's2');
    await refused(/of another cluster/, madeWith(newKeyFile(false)), 's2');
    await until('the invitation has expired', async () =>
      (await records()).some(({ id, state }) => id === readInvitation(brief).id && state === 'expired'),
    );
    await refused(/expired at 20/, brief, 's2');
  });

  it('refuses a server with the name or address of a live one, or that it cannot reach', async () => {
    const text = await invite('server');
    await refused(/has a server s1 already, which answers/, text, 's1', { replace: true });
    await refused(/is the address of the server s1/, text, 's2', { address: group.address('s1') });
    await refused(/cannot connect to this machine .*ECONNREFUSED/, text, 's2', { dialBack: true });
  });

  it('grows to three voters and a spare, and says what it survives only once the copies exist', async () => {
    assert.match(await survival(), /does not survive the loss of s1/);
    await assert.rejects(retireServer(cluster(), 's1', {}), /last server/);
    const text = await invite('server', '--uses', '3');
    assert.equal(await join('s2', text), 'spare');
    assert.match(await survival(), /unless that is s1, its only voter/);
    assert.ok((await callAdmin(group.address('s2'), 'status', {}, PATIENCE_MS)).block!.blocks > 0);
    assert.equal(await join('s3', text), 'voter');
    assert.match(await survival(), /any one server: 3 servers vote, and each block has 3 copies/);
    assert.ok((await callAdmin(group.address('s3'), 'status', {}, PATIENCE_MS)).block!.blocks > 0);
    assert.equal(await join('s4', text), 'spare');
    await refused(/used already, by 3 machines/, text, 's5');
    await fails(/chooses its voters by itself/, 'cluster', 'promote', 's4', ...flags());
  });

  it('gives the vote of the first server to the spare when that leaves, and is still found', async () => {
    file('s5.key', serverKey);
    await start('s5', ['s1'], '--roles', 'block');
    assert.equal((await enrolServer(cluster(), { id: 's5', address: group.address('s5') })).role, 'blocks');
    await leave('s1');
    assert.deepEqual(await voters(), ['s2', 's3', 's4']);
    await group.kill('s5');
    await start('s5', ['s1'], '--roles', 'block');
    assert.match(await survival(), /any one server/);
    const { line } = await retireServer(new ClusterClient([group.address('s5')], PATIENCE_MS), 's5', {
      json: true,
    });
    assert.equal(line, 's5 has handed over its blocks, and left the cluster');
    await group.kill('s5');
    await hasFile();
  });

  it('lets a reinstalled voter join under its name, and no other leave meanwhile', async () => {
    await group.wipe('s4');
    living = ['s2', 's3'];
    await until('the leader misses s4', async () =>
      (await cluster().members()).some(({ answers }) => !answers),
    );
    assert.match(await survival(), /stops if one more of its 3 voters fails/);
    await assert.rejects(retireServer(cluster(), 's2', {}), /no majority/);
    const text = await invite('server');
    await refused(/does not answer at/, text, 's4', { address: group.address('s6') });
    assert.equal(await join('s4', text), 'voter');
    assert.match(await survival(), /any one server/);
  });

  it('shrinks to one voter, which hands over to the last server', async () => {
    await leave('s4');
    assert.match(await survival(), /its only voter/);
    await leave((await voters())[0]!);
    assert.match(await survival(), /does not survive the loss of s[23]/);
    await hasFile();
  });

  it('ends its invitations when its key is replaced', async () => {
    const earlier = await invite('server');
    const rotated = await succeeds('key', 'rotate', file('admin.key'));
    file(`${living[0]}.key`, rotated);
    await until('the server has the new key', async () => {
      const { keys } = await callAdmin(addresses()[0]!, 'status', {}, PATIENCE_MS);
      return keys?.fingerprint === ClusterKey.parse(rotated).fingerprint;
    });
    await refused(/key of the cluster was replaced/, earlier, 's6');
    await fails(/does not begin with the same key/, 'invite', 'server', ...flags());
    file('admin.key', rotated);
    assert.equal(
      (await use(await invite('server'), 's6')).keyFile,
      `${rotated.split('\n')[0]}\n${serverKey}`,
    );
  });

  it('has noted all of that, and no secret', async () => {
    const dump = file('meta.dump');
    await succeeds('meta', 'dump', '--out', dump, ...flags());
    const kept = logs() + readFileSync(dump, 'latin1');
    for (const secret of secrets) assert.ok(!kept.includes(secret));
    for (const action of [
      'invite.create',
      'invite.revoke',
      'invite.redeem',
      'cluster.voters',
      'member.promote',
      'member.demote',
    ]) {
      assert.ok(logs().includes(`"audit":"${action}","outcome":"done"`), action);
    }
    assert.match(logs(), /"audit":"invite.redeem","outcome":"refused".*"newcomer":"s2".*was revoked/);
  });
});

describe('a cluster that was started with flags', () => {
  it('invites once it has a key, names its number of copies, and keeps its voters', async (t) => {
    const group = await ServerGroup.make(1, 2);
    t.after(async () => {
      useAdministratorKeys(undefined);
      await group.close();
    });
    const key = path.join(group.root, 'cluster.key');
    const invite = ['invite', 'server', '--uses', '2', '--servers', group.addresses()];
    await group.start('s1', { flags: ['--replicas', '2'] }).ready();
    await fails(/need a cluster with a key/, ...invite);
    await group.kill('s1');
    writeFileSync(key, newKeyFile(false), { mode: 0o600 });
    const flags = ['--replicas', '2', '--key', key];
    await group.start('s1', { flags }).ready();
    const invitation = readInvitation(await succeeds(...invite, '--key', key));
    useAdministratorKeys(key);
    const cluster = new ClusterClient([group.addresses()], PATIENCE_MS);
    for (const id of ['s2', 's3']) {
      const address = group.address(id);
      assert.equal(
        (await redeem(invitation, { name: id, address, claim: newClaim() }, PATIENCE_MS)).replicas,
        2,
      );
      await group.start(id, { join: ['s1'], flags }).ready();
      assert.deepEqual(await enrolServer(cluster, { id, address }), { role: 'spare', isAutomatic: false });
    }
    assert.match(
      await succeeds('cluster', 'voters', '3', '--servers', group.addresses(), '--key', key),
      /by itself/,
    );
    assert.ok((await cluster.members()).every(({ role }) => role !== 'learner'));
  });
});
