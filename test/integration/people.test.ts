import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';
import { after, before, describe, it } from 'node:test';
import { Sha256 } from '@aws-sdk/checksums/sha';
import { CreateBucketCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { SignatureV4 } from '@smithy/signature-v4';
import { ClusterClient } from '../../src/admin/cluster-client.ts';
import { useAdministratorKeys } from '../../src/admin/discovery/keys.ts';
import { newClaim, readInvitation, redeem } from '../../src/admin/invitations/redeem.ts';
import { retireClient } from '../../src/admin/retire.ts';
import { connect, type RingFs } from '../../src/library/index.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';
import { until } from '../support/processes/test-cluster.ts';

useCommandThread();

const PATIENCE_MS = 120_000;
const HOME = ['client', 'home', 'alice', '--owner', '1001:1002', '--quota', '1M'];

/** The cases are the life of one cluster, in order. */
describe('a cluster that knows its people', () => {
  let site: PeopleSite;
  let tree: RingFs;
  let web: string;

  const refuses = (message: RegExp, ...args: string[]): Promise<void> =>
    fails(message, ...args, ...site.flags());
  const labels = async (name: string): Promise<string[]> =>
    JSON.parse(await site.ok('client', 'list', name, '--json')).clients[0].credentials.map(
      ({ label, kind }: { label: string; kind: string }) => `${kind} ${label}`,
    );
  const described = async (path: string): Promise<string> => {
    const { uid, gid, mode } = await tree.stat(path, { followLinks: false });
    return `${uid}:${gid} ${mode.toString(8)}`;
  };
  const withKey = (key: string): Promise<RingFs> =>
    connect({ servers: [site.group.addresses()], keyFile: site.file(key) });
  const author = (path: string, event = 'version'): Promise<unknown> =>
    until(`history has ${path}`, async () => {
      for await (const version of tree.history.versions(path)) {
        return version.event === event && version.client !== undefined
          ? (version.key ?? 'nobody')
          : undefined;
      }
      return undefined;
    });

  before(async () => {
    site = await PeopleSite.make();
    await site.start(1);
    tree = await withKey('cluster.key');
  });
  after(async () => {
    await tree?.close();
    await site.close();
  });

  it('gives a person a home, a quota and a login, and the same again', async () => {
    web = await site.token(...HOME.slice(1));
    await site.confine('alice', web);
    assert.equal(await described('/home/alice'), '1001:1002 700');
    assert.equal((await tree.stat('/home')).uid, process.getuid?.());
    assert.deepEqual(JSON.parse((await site.ask('/v1/login', { token: web })).text), {
      ...{ name: 'alice', readOnly: false, path: '/home/alice', owner: { uid: 1001, gid: 1002 } },
      ...{ administrator: false, label: 'web', mayLink: true },
    });
    await site.done('/v1/files/paper', { method: 'PUT', token: web, body: 'text' });
    assert.equal(await described('/home/alice/paper'), '1001:1002 644');
    const large = { method: 'PUT', token: web, body: 'x'.repeat(2 << 20) };
    assert.equal((await site.ask('/v1/files/large', large)).status, 507);
    assert.deepEqual(JSON.parse(await site.ok(...HOME, '--json')), {
      ...{ name: 'alice', path: '/home/alice', owner: '1001:1002', quota: 1 << 20, token: web },
    });
  });

  it('goes on with a home that has no login yet, and takes nothing of another', async () => {
    const home = (name: string, ...more: string[]): string[] => [
      'client',
      'home',
      name,
      '--owner',
      '7:7',
      ...more,
    ];
    await refuses(/belongs to 1001:1002, not to 7:7/, ...home('bob', '--path', '/home/alice'));
    const above = /the client alice has \/home\/alice\n +name another --path\n$/;
    await refuses(above, ...home('bob', '--path', '/home'));
    await refuses(/alice exists with other rights/, ...home('alice'));
    await refuses(/alice exists with other rights/, ...HOME, '--path', '/home/other');
    await tree.symlink('alice', '/home/bob');
    await refuses(/bob is no directory/, ...home('bob'));
    await refuses(/knows no user no-such-user/, 'client', 'home', 'no-such-user');
    await refuses(/no client bob/, 'client', 'list', 'bob');
    assert.equal(await tree.exists('/home/other'), false);
    await tree.mkdir('/home/carol');
    await refuses(/first run: ringfs chown 7:7 \/home\/carol/, ...home('carol'));
    await site.ok('chown', '7:7', '/home/carol');
    assert.match((await site.run(...home('carol'))).stderr, /carol exists, and belongs to 7:7/);
    const { stderr } = await site.run(...home('dave', '--path', '/home/carol'));
    assert.match(stderr, /warning: the client carol shares this uid or directory/);
    const again = JSON.parse(await site.ok('client', 'home', 'dave', '--quota', '3M', '--json'));
    assert.deepEqual([again.path, again.owner, again.quota], ['/home/carol', '7:7', 3 << 20]);
  });

  it('says that a home was removed, and its token works again after the advice', async () => {
    const home = ['client', 'home', 'erin', '--owner', '8:8'];
    const token = await site.token(...home.slice(1));
    await site.done('/v1/files/home/erin/note', { method: 'PUT', token, body: 'kept' });
    await site.ok('snapshot', 'create', '/', 'with-erin');
    await tree.remove('/home/erin', { recursive: true });
    await refuses(/home of erin was removed\n.*ringfs undelete \/home\/erin/, ...home);
    await site.ok('undelete', '/home/erin');
    assert.equal(await site.token(...home.slice(1)), token);
    await site.answers(200, '/v1/files/home/erin/note', { token });
  });

  it('keeps several keys and tokens of one name, and revokes each alone', async () => {
    site.file('laptop.key', await site.ok('client', 'key', 'alice', '--label', 'laptop'));
    site.file('desk.key', await site.ok('client', 'key', 'alice'));
    await using laptop = await withKey('laptop.key');
    const phone = await site.token('token', 'alice');
    await refuses(/has the label laptop already/, 'client', 'token', 'alice', '--label', 'laptop');
    await refuses(/no client alcie/, 'client', 'token', 'alcie');
    await refuses(/no key or token with the label lap/, 'client', 'revoke', 'alice', '--only', 'lap');
    await site.ok('client', 'revoke', 'alice', '--only', 'key', '--dry-run');
    assert.deepEqual(await labels('alice'), ['token web', 'key laptop', 'key key', 'token token']);
    assert.match(await site.ok('client', 'list', 'alice'), /laptop +│ key .*127\.0\.0\.1/);
    assert.equal(await succeeds('cat', '/paper', ...site.flags('desk.key')), 'text');
    for (const label of ['key', 'token']) await site.ok('client', 'revoke', 'alice', '--only', label);
    await site.answers(401, '/v1/files/paper', { token: phone });
    await fails(/refuses the key/, 'cat', '/paper', ...site.flags('desk.key'));
    await laptop.write('/blocks', 'y'.repeat(100_000));
    assert.equal((await site.ask('/v1/files/blocks', { token: web })).text.length, 100_000);
    await site.audited({ audit: 'credential.add', target: 'alice', label: 'laptop', outcome: 'done' });
    await site.audited({ audit: 'login', who: 'client alice', outcome: 'refused' });
  });

  it('names the person behind a gateway in history and in the changes', async () => {
    const since = await tree.changes.cursor();
    const root = await site.token('add', 'operator', '--root', '--token');
    await site.done('/v1/files/paper', { method: 'PUT', token: web, body: 'second' });
    assert.equal(await author('/home/alice/paper'), 'alice');
    await site.done('/v1/files/home/alice/blocks', { method: 'DELETE', token: root });
    assert.equal(await author('/home/alice/blocks', 'deleted'), 'operator');
    const shown = async (route: string): Promise<string> => (await site.done(route, { token: web })).text;
    assert.equal(JSON.parse(await shown('/v1/history/paper')).versions[0].by.key, 'alice');
    assert.doesNotMatch(await shown('/v1/history/blocks'), /operator/);
    await site.done('/v1/undelete/blocks', { method: 'POST', token: web });
    assert.equal(await author('/home/alice/blocks'), 'alice');
    for await (const { pathText, type, key } of tree.changes.watch('/', { since })) {
      if (type !== 'remove' || pathText !== '/home/alice/blocks') continue;
      assert.equal(key, 'operator');
      break;
    }
  });

  it('names the person behind WebDAV', async () => {
    const headers = { authorization: `Basic ${Buffer.from(`alice:${web}`).toString('base64')}` };
    await site.done('/dav/notes', { method: 'PUT', headers, body: 'text' });
    assert.equal(await author('/home/alice/notes'), 'alice');
    await site.done('/dav/notes', { method: 'DELETE', headers });
    assert.equal(await author('/home/alice/notes', 'deleted'), 'alice');
  });

  it('names the person whose restore has moved a quota', async () => {
    const token = await site.token('token', 'operator');
    await tree.write('/project/plan', 'first', { parents: true });
    await tree.quotas.set({ path: '/project' }, { bytes: 1 << 20 });
    await site.ok('snapshot', 'create', '/', 'kept');
    await tree.remove('/project', { recursive: true });
    await tree.mkdir('/project');
    await tree.quotas.set({ path: '/project' }, { bytes: 2 << 20 });
    await site.done('/v1/restore/project?at=kept&replace', { method: 'POST', token });
    await site.audited({ audit: 'setting.move', target: '/project', login: 'operator' });
  });

  it('takes each token of a name as a secret of S3, and names it', async () => {
    const script = await site.token('token', 'alice', '--label', 'script');
    const send = async (secretAccessKey: string, Key?: string): Promise<void> => {
      const credentials = { accessKeyId: 'alice', secretAccessKey };
      const s3 = new S3Client({
        endpoint: `http://${site.s3Address}`,
        region: 'us-east-1',
        forcePathStyle: true,
        credentials,
      });
      const sent =
        Key === undefined
          ? s3.send(new CreateBucketCommand({ Bucket: 'data' }))
          : s3.send(new PutObjectCommand({ Bucket: 'data', Key, Body: 'x' }));
      await sent.finally(() => s3.destroy());
    };
    await send(web);
    await send(script, 'object');
    assert.equal(await author('/home/alice/data/object'), 'alice');
    await site.ok('client', 'revoke', 'alice', '--only', 'script');
    await site.answers(401, '/v1/login', { token: script });
    await assert.rejects(send(script, 'late'), { name: 'SignatureDoesNotMatch' });
  });

  it('refuses the rest of an upload whose token was revoked meanwhile', async () => {
    const token = await site.token('token', 'alice', '--label', 'lost');
    const bearer = { authorization: `Bearer ${token}` };
    const credentials = { accessKeyId: 'alice', secretAccessKey: token };
    const [hostname = '', port] = site.s3Address.split(':');
    const signer = new SignatureV4({ credentials, region: 'us-east-1', service: 's3', sha256: Sha256 });
    const signed = await signer.sign({
      ...{ method: 'PUT', protocol: 'http:', hostname, port: Number(port), path: '/data/slow' },
      headers: { host: site.s3Address, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' },
    });
    const targets = [
      [`${site.origin}/v1/files/slow`, bearer],
      [`${site.origin}/dav/slow`, bearer],
      [`http://${site.s3Address}/data/slow`, signed.headers],
    ] as const;
    const uploads = [];
    for (const [url, own] of targets) {
      const headers = { ...own, 'content-length': '2', expect: '100-continue' };
      const upload = request(url, { method: 'PUT', headers, agent: false });
      await once(upload, 'continue');
      upload.write('a');
      uploads.push(upload);
    }
    await site.ok('client', 'revoke', 'alice', '--only', 'lost');
    await site.answers(401, '/v1/login', { token });
    const statuses = [];
    for (const upload of uploads) {
      statuses.push((await once(upload.end('b'), 'response'))[0].resume().statusCode);
    }
    assert.deepEqual(statuses, [401, 401, 403]);
    for (const name of ['slow', 'data/slow']) assert.equal(await tree.exists(`/home/alice/${name}`), false);
  });

  it('invites a further machine under a name that exists, which leaves alone', async () => {
    const invite = (): Promise<string> => site.ok('invite', 'client', 'alice');
    const join = async (text: string) =>
      await redeem(readInvitation(text), { name: 'tower', claim: newClaim() }, PATIENCE_MS);
    await refuses(/has a client alice already, which may/, 'invite', 'client', 'alice', '--path', '/');
    for (const key of ['old.key', 'new.key']) {
      const { name, path, keyFile } = await join(await invite());
      assert.deepEqual([name, path], ['alice', '/home/alice']);
      site.file(key, keyFile);
    }
    assert.deepEqual(await labels('alice'), ['token web', 'key laptop', 'key tower', 'key tower-2']);
    useAdministratorKeys(site.file('old.key'));
    await retireClient(new ClusterClient([site.group.addresses()], PATIENCE_MS)).finally(() =>
      useAdministratorKeys(undefined),
    );
    assert.deepEqual(await labels('alice'), ['token web', 'key laptop', 'key tower-2']);
    assert.equal(await succeeds('cat', '/paper', ...site.flags('new.key')), 'second');
  });

  it('warns before `client add` ends keys that are in use, and ends all of them', async () => {
    const invitation = readInvitation(await site.ok('invite', 'client', 'alice'));
    const laptop = await withKey('laptop.key');
    const { status, stdout, stderr } = await site
      .run('client', 'add', 'alice', '--token')
      .finally(() => laptop.close().catch(() => undefined));
    assert.equal(status, 0);
    assert.match(stdout, /^rft1\.alice\.\S+\n$/);
    assert.match(
      stderr,
      /\(web, laptop, tower-2\)\n +in use by session \d+, .*\n.*ringfs client token alice\n/,
    );
    assert.match(stderr, /as before; its 3 earlier keys and tokens have ended/);
    await site.answers(401, '/v1/login', { token: web });
    await fails(/refuses the key/, 'ls', '/', ...site.flags('new.key'));
    await assert.rejects(redeem(invitation, { name: 'x', claim: newClaim() }, PATIENCE_MS), /added anew/);
    assert.doesNotMatch((await site.run('client', 'add', 'alice', '--token')).stderr, /warning/);
  });

  it('changes owners and modes of a tree, and follows no symbolic link in it', async () => {
    await tree.write('/outside/file', '', { parents: true });
    await tree.write('/team/sub/tool', '', { parents: true, mode: 0o700 });
    await Promise.all(Array.from({ length: 70 }, (_, at) => tree.write(`/team/${at}`, '', { mode: 0o600 })));
    await tree.symlink('/outside', '/team/way');
    await tree.symlink('/outside/file', '/team/sub/note');
    const outside = async (): Promise<string[]> => [
      await described('/outside'),
      await described('/outside/file'),
    ];
    const untouched = await outside();
    assert.match(
      await site.ok('chmod', '-R', '--dry-run', '0', '/team'),
      /would change \/team\/sub\/tool from 0700 to 0000/,
    );
    await site.ok('chown', '-R', '5:6', '/team');
    await site.ok('chmod', '-R', 'g+rX,o=', '/team');
    await site.ok('chown', '-R', ':8', '/team/way');
    await site.ok('chown', '-h', '9', '/team/sub/note');
    await site.ok('chmod', '-w', '/team/0');
    const paths = ['', '/0', '/9', '/sub/tool', '/way', '/sub/note'];
    assert.deepEqual(await Promise.all(paths.map((path) => described(`/team${path}`))), [
      ...['5:6 750', '5:6 440', '5:6 640', '5:6 750', '5:8 777', '9:6 777'],
    ]);
    assert.equal(await site.ok('chown', '-Rv', '5', '/team'), 'changed /team/sub/note from 9:6 to 5:6\n');
    await refuses(/has no mode/, 'chmod', '-R', '700', '/team/way');
    await refuses(/is the whole tree/, 'chown', '-R', '5', '/outside', '/');
    await refuses(/is no mode/, 'chmod', '789', '/outside');
    await refuses(/is no owner/, 'chown', ':', '/outside');
    await refuses(/at most/, 'chown', '4294967295', '/outside');
    assert.deepEqual(await outside(), untouched);
    await refuses(/1 of 2 paths failed/, 'chmod', '600', '/missing', '/team/sub/note');
    assert.match(await described('/outside/file'), / 600$/);
    site.file('alice.key', await site.ok('client', 'key', 'alice'));
    await fails(/only root gives files away/, 'chown', '0', '/paper', ...site.flags('alice.key'));
  });

  it('removes a person with all her names, links and invitations, and says where her files are', async () => {
    const token = await site.token('home', 'zoe', '--owner', '1700:1700');
    await tree.write('/home/zoe/thesis', 'abc');
    await tree.write('/work/a/b/data', 'abcde', { parents: true });
    await tree.setAttributes('/work/a/b/data', { uid: 1700 });
    await site.done('/v1/links/home/zoe/thesis', { method: 'POST', token });
    for (const name of ['second', 'third']) await site.ok('client', 'add', name, '--squash', '1700:20');
    await site.ok('client', 'add', 'zoe-laptop', '--machine');
    const invitation = readInvitation(await site.ok('invite', 'client', '--squash', '1700:1700'));
    assert.match((await site.run('client', 'revoke', 'third')).stderr, /keep their access: second, zoe\n/);
    await refuses(/is no person/, 'client', 'revoke', 'zoe-laptop', '--person');
    await refuses(/no single person/, 'client', 'revoke', '0', '--person');
    const revoke = ['client', 'revoke', 'zoe', '--person'];
    assert.match(await site.ok(...revoke, '--dry-run'), /^would revoke second.*rm -r \/\/home\/zoe\n/s);
    assert.deepEqual(JSON.parse(await site.ok(...revoke, '--json')), {
      uid: 1700,
      revoked: [
        { name: 'second', credentials: ['key'], links: 0 },
        { name: 'zoe', credentials: ['web'], links: 1 },
      ],
      invitations: [invitation.id],
      suspects: ['zoe-laptop'],
      files: {
        ...{ bytes: 5, files: 2, hasQuota: false, isComplete: true },
        homes: [{ path: '/home/zoe', bytes: 3, files: 1 }],
        elsewhere: [{ path: '/work/a', bytes: 5, files: 1 }],
      },
    });
    await site.answers(401, '/v1/login', { token });
    await assert.rejects(redeem(invitation, { name: 'x', claim: newClaim() }, PATIENCE_MS), /revoked/);
    assert.match(await site.ok('client', 'revoke', '1700', '--person'), /^no name acts as the uid 1700/);
    assert.equal(await site.ok('find', '/work', '--user', '1700'), '/work/a/b/data\n');
  });
});
