import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { after, before, describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import { deferred } from '../../src/base/async.ts';
import { connect } from '../../src/library/index.ts';
import { assertAccessible, launched, photograph } from '../support/browser/browser.ts';
import { cookieIn, messageIn, sessionOf, setLogin, tryPassword } from '../support/login/logins.ts';
import { CLIENT_SECRET, OpenId } from '../support/login/open-id.ts';
import { groupDn, OpenLdap, passwordOf, personDn, READER_PASSWORD } from '../support/login/open-ldap.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { PeopleSite, type Reply } from '../support/processes/people-site.ts';
import { RINGFS_MAIN, until } from '../support/processes/test-cluster.ts';

useCommandThread();

const WRONG = 'the name or the password is wrong';
const LOCKED = '000001010000Z';

let site: PeopleSite;
let ldap: OpenLdap;
let provider: OpenId;

before(async () => {
  site = await PeopleSite.make();
  await site.start(2);
  ldap = await OpenLdap.start();
  provider = await OpenId.start([site.origin, 'https://files.example.org']);
  for (const [at, name] of ['alice', 'bob', 'carol', 'dave', 'erin'].entries()) {
    await ldap.addPerson(name, 2001 + at, 3000);
  }
  await ldap.addGroup('staff', 3000, []);
  await ldap.addGroup('lab', 3001, ['alice']);
  await ldap.addGroup('wheel', 0, ['alice']);
  await ldap.addGroupOfNames('team', 3002, [personDn('alice'), groupDn('all')]);
  await ldap.addGroupOfNames('all', 3003, [groupDn('team')]);
  await ldap.addGroupOfNames('admins', undefined, [personDn('bob')]);
});
after(async () => {
  await site.close();
  await ldap?.close();
  await provider?.close();
});

const whoIs = async (token: string) => JSON.parse((await site.done('/v1/login', { token })).text);
const clientOf = async (name: string) =>
  JSON.parse(await site.ok('client', 'list', name, '--json')).clients[0];

async function fails(pattern: RegExp, ...args: string[]): Promise<void> {
  const { status, stderr } = await site.run(...args);
  assert.notEqual(status, 0, args.join(' '));
  assert.match(stderr, pattern);
}

async function isRefused(name: string, pattern: RegExp): Promise<void> {
  const reply = await tryPassword(site, { name, password: passwordOf(name) });
  assert.deepEqual([reply.status, reply.headers['set-cookie']], [403, undefined], reply.text);
  assert.match(messageIn(reply), pattern);
}

/** A token for a device and a link, both made in the session. */
async function belongingsOf(token: string, file: string): Promise<{ device: string; link: string }> {
  await site.done(`/v1/files${file}`, { method: 'PUT', token, body: 'hers' });
  const made = await site.done(`/v1/links${file}`, { method: 'POST', token });
  const body = JSON.stringify({ label: file.split('/').at(-1) });
  const device = JSON.parse((await site.done('/v1/tokens', { method: 'POST', token, body })).text).token;
  return { device, link: JSON.parse(made.text).url };
}

async function allAnswer(works: boolean, { device, link }: { device: string; link: string }): Promise<void> {
  await site.answers(works ? 200 : 401, '/v1/login', { token: device });
  await site.answers(works ? 200 : 404, link);
}

const statusSays = (pattern: RegExp, isSaid: boolean): Promise<unknown> =>
  until(`status and ${pattern}`, async () => pattern.test((await site.run('status')).stdout) === isSaid);

const isBarred = (name: string, pattern: RegExp | null): Promise<unknown> =>
  until(`${name} is barred by ${pattern}`, async () => {
    const { barred } = await clientOf(name);
    return pattern === null ? barred === null : pattern.test(barred ?? '');
  });

describe('login by LDAP', () => {
  it('stores nothing unless its test passes', async () => {
    const [url, , , ...bind] = ldap.flags();
    await fails(/^(?!.*system-ca).*certificate.*--ca-file/s, 'login', 'ldap', url!, ...bind);
    await fails(/certificate.*--ca-file/s, 'login', 'ldap', ldap.startTlsUrl, ...bind);
    for (const each of [ldap.url, ldap.startTlsUrl]) {
      await fails(/does not match/, 'login', 'ldap', ...ldap.flags(each.replace('127.0.0.1', 'localhost')));
    }
    const wrong = site.file('wrong', 'wrong');
    const cases: [RegExp, ...string[]][] = [
      [/refuses the password of cn=reader/, '--bind-password-file', wrong],
      [/password of cn=reader.* is empty/, '--bind-password-file', site.file('empty', '\n')],
      [/no group nobody/, '--allow-group', 'nobody'],
      [/given twice/, '--allow-group', 'staff', '--allow-group', 'lab'],
      [/given twice/, '--admin-group', 'staff', '--admin-group', 'lab'],
      [/write 50M or 50G.*at least 64K/s, '--homes', '--home-quota', '50'],
      [/shows no entry ou=x/, '--base', 'ou=x,dc=example,dc=org'],
      [/shows no person/, '--filter', '(sn=nobody)'],
      [/bob may not log in: .* not in the group lab/, '--allow-group', 'lab', '--test', 'bob'],
      [/refuses this password of bob/, '--test', 'bob', '--password-file', wrong],
    ];
    for (const [pattern, ...more] of cases) await fails(pattern, 'login', 'ldap', ...ldap.flags(), ...more);
    await site.ok('login', 'ldap', ...ldap.flags(), '--dry-run');
    assert.deepEqual(JSON.parse((await site.ask('/v1/login/ways')).text), {
      password: false,
      provider: null,
    });
  });

  it('is set up by one command, which shows no secret', async () => {
    const policy = ['--allow-group', 'staff', '--admin-group', 'admins', '--homes', '--home-quota', '1G'];
    const flags = [...ldap.flags(ldap.startTlsUrl), ...policy, '--check-every', '1', '--test', 'alice'];
    assert.match(
      await setLogin(site, 'ldap', ...flags),
      /alice may log in: uid 2001, gid 3000, groups 3000,3001,3002,3003\n/,
    );
    const shown = (await site.ok('login', 'show')) + (await site.ok('login', 'show', '--json'));
    assert.match(shown, /may log in: the group staff/);
    assert.ok(!shown.includes(READER_PASSWORD));
  });

  it('makes a person with her home, whose session works at each gateway until the logout', async () => {
    const token = await sessionOf(site, 'ALICE', passwordOf('alice'));
    const { name, owner, home, administrator } = await whoIs(token);
    assert.deepEqual(
      [name, owner, home, administrator],
      ['alice', { uid: 2001, gid: 3000 }, '/home/alice', false],
    );
    assert.match(await site.ok('quota', 'get', '/home/alice'), /1(\.0)? GiB/);
    assert.deepEqual((await clientOf('alice')).credentials, []);
    await site.audited({ audit: 'login', outcome: 'done', who: 'client alice', way: 'ldap' });
    const belongings = await belongingsOf(token, '/home/alice/first');
    const asking = { headers: { cookie: `ringfs-token=${token}` } };
    await site.done('/v1/login', { ...asking, gateway: 1 });
    await site.done('/v1/login', { ...asking, method: 'DELETE' });
    assert.equal((await site.ask('/v1/login', asking)).status, 401);
    await site.answers(401, '/v1/login', { ...asking, gateway: 1 });
    await allAnswer(true, belongings);
    const { links } = JSON.parse(
      (await site.done('/v1/links', { token: await sessionOf(site, 'alice') })).text,
    );
    assert.equal(links[0].url, belongings.link);
  });

  it('gives one answer to a wrong or empty password, and to names with special characters', async () => {
    const password = passwordOf('alice');
    const names = [
      'nobody',
      '',
      '*',
      'al*',
      'alice)(uid=*',
      '*)(|(uid=alice',
      'alice\0',
      '\\61lice',
      personDn('alice'),
    ];
    const logins = [
      ...['wrong', '', ' ', `${password}\0`].map((wrong) => ({ name: 'alice', password: wrong })),
      ...names.map((name) => ({ name, password })),
    ];
    for (const reply of await Promise.all(logins.map((login) => tryPassword(site, login)))) {
      assert.deepEqual(
        [reply.status, messageIn(reply), reply.headers['set-cookie']],
        [401, WRONG, undefined],
      );
    }
    for (const bad of [
      { name: ['alice'], password },
      { name: 'alice' },
      { name: 'a'.repeat(257), password },
    ]) {
      assert.equal((await tryPassword(site, bad)).status, 400);
    }
    assert.equal((await tryPassword(site, { name: 'alice', password: 'x'.repeat(9_000) })).status, 413);
    await ldap.addPerson('Jürgen (o*Brien), jr\\', 2010, 3000);
    assert.equal((await whoIs(await sessionOf(site, 'Jürgen (o*Brien), jr\\'))).name, 'Jurgen-o-Brien-jr');
  });

  it('takes a password only over HTTPS or loopback, also behind a proxy', async () => {
    const login = { name: 'alice', password: passwordOf('alice') };
    const from = (origin: string) => ({ headers: { origin, 'sec-fetch-site': 'same-origin' } });
    for (const asking of [from('http://10.1.2.3'), { headers: { 'x-forwarded-proto': 'http' } }]) {
      assert.match(messageIn(await tryPassword(site, login, asking)), /needs HTTPS/);
    }
    const { headers } = await tryPassword(site, login, from('https://10.1.2.3'));
    assert.match(`${headers['set-cookie']}`, /HttpOnly; SameSite=Strict; Max-Age=43200; Secure/);
  });

  it('slows a guesser down, and still lets the person in', async () => {
    const right = { name: 'dave', password: passwordOf('dave') };
    const { device } = JSON.parse((await tryPassword(site, right)).text);
    const asking = { headers: { 'x-forwarded-for': '10.9.9.9' } };
    const guesses = Array.from({ length: 20 }, () =>
      tryPassword(site, { name: 'Dave', password: 'guess' }, asking),
    );
    const slowed = (await Promise.all(guesses)).filter(({ status }) => status === 429);
    assert.ok(slowed.length >= 10 && slowed[0]!.headers['retry-after'] !== undefined);
    assert.equal((await tryPassword(site, right)).status, 200);
    assert.equal((await tryPassword(site, { ...right, device }, asking)).status, 200);
  });

  it('makes administrators only of sessions, with their own permissions', async () => {
    const token = await sessionOf(site, 'bob');
    await site.done('/v1/clients', { token });
    const limit = { method: 'PUT', body: '{"bytes": 2000000000}' };
    await site.done('/v1/quotas?type=user&name=2001', { ...limit, token });
    const own = { ...limit, token: await sessionOf(site, 'alice') };
    assert.equal((await site.ask('/v1/quotas?type=user&name=2001', own)).status, 403);
    await site.done('/v1/people', { method: 'POST', token, body: '{"name": "visitor", "uid": 70001}' });
    await site.done('/v1/people/visitor?person', { method: 'DELETE', token });
    await site.audited({ audit: 'client.revoke', target: 'visitor', who: 'client bob' });
    assert.equal((await site.ask('/v1/files/home/alice/first', { token })).status, 403);
    assert.equal((await site.ask('/v1/clients', { token: await site.token('token', 'bob') })).status, 403);
    await ldap.set(groupDn('admins'), 'member', personDn('nobody'));
    await site.answers(403, '/v1/clients', { token });
  });

  it('never gives root, a system id, or the name of another', async () => {
    await ldap.set(groupDn('staff'), 'memberUid', 'wheeler');
    const refused = [
      ['root', 0, 3000],
      ['daemon', 999, 3000],
      ['anonymous', 65_534, 3000],
      ['wheeler', 2020, 0],
    ] as const;
    for (const [name, uid, gid] of refused) {
      await ldap.addPerson(name, uid, gid);
      await isRefused(name, /of the system|below --min-uid 1000|of root/);
    }
    const others = { ops: ['--root'], web: ['--machine'], zoe: ['--squash', '2999:2999'] };
    for (const [at, [name, rights]] of Object.entries(others).entries()) {
      await site.ok('client', 'add', name, '--token', ...rights);
      const earlier = await clientOf(name);
      await ldap.addPerson(name, 2030 + at, 3000);
      assert.equal((await whoIs(await sessionOf(site, name))).name, `${name}-2`);
      assert.deepEqual(await clientOf(name), earlier);
    }
    assert.match((await site.run('login', 'test', 'zoe')).stderr, /zoe has the name zoe-2 in this cluster/);
    await fails(/come from a directory/, 'client', 'set', 'alice', '--root');
    await fails(/come from a directory/, 'client', 'add', 'alice', '--machine');
  });

  it('takes groups, tokens, keys and links away while the directory says so', async () => {
    // An administrator has added her earlier, with the same uid.
    const key = site.file('carol.key', await site.ok('client', 'add', 'carol', '--squash', '2003:3000'));
    await ldap.set(groupDn('lab'), 'memberUid', 'alice', 'carol');
    const token = await sessionOf(site, 'carol');
    const belongings = await belongingsOf(token, '/home/carol/file');
    await site.ok('mkdir', '/lab');
    await site.ok('chown', '0:3001', '/lab');
    await site.ok('chmod', '770', '/lab');
    await site.answers(200, '/v1/list/lab', { token });
    await ldap.set(groupDn('lab'), 'memberUid', 'alice');
    await site.answers(403, '/v1/list/lab', { token: belongings.device });

    const withKey = async (): Promise<void> =>
      (await connect({ servers: [site.group.addresses()], keyFile: key })).close();
    await ldap.set(personDn('carol'), 'pwdAccountLockedTime', LOCKED);
    await allAnswer(false, belongings);
    await site.answers(401, '/v1/login', { token });
    await assert.rejects(withKey(), /by its directory/);
    await site.audited({ audit: 'client.bar', target: 'carol', why: 'the account is disabled' });
    assert.match(await site.ok('client', 'list', 'carol'), /is barred: the account is disabled/);
    // Each change of the links drops those that have ended.
    await belongingsOf(await sessionOf(site, 'alice'), '/home/alice/second');
    await ldap.set(personDn('carol'), 'pwdAccountLockedTime');
    await allAnswer(true, belongings);
    await withKey();

    await ldap.set(personDn('carol'), 'shadowExpire', '1');
    await isRefused('carol', /has expired/);
    await allAnswer(false, belongings);
    await ldap.set(personDn('carol'), 'shadowExpire');
    await sessionOf(site, 'carol');
    await allAnswer(true, belongings);

    await ldap.set(personDn('carol'), 'gidNumber', '3005');
    await isRefused('carol', /not in the group staff/);
    await allAnswer(false, belongings);
  });

  it('follows a renamed entry, and gives a new entry nothing of the old one', async () => {
    const belongings = await belongingsOf(await sessionOf(site, 'erin'), '/home/erin/file');
    await ldap.rename('erin', 'erin.smith');
    assert.equal((await whoIs(await sessionOf(site, 'erin.smith', passwordOf('erin')))).name, 'erin');
    await ldap.remove(personDn('erin.smith'));
    await ldap.addPerson('erin', 2040, 3000);
    const token = await sessionOf(site, 'erin');
    assert.equal((await whoIs(token)).home, '/home/erin-2');
    assert.equal((await site.ask('/v1/files/home/erin/file', { token })).status, 403);
    await allAnswer(false, belongings);
    await ldap.addPerson('heir', 2005, 3000);
    await isRefused('heir', /uid 2005 belongs to erin/);
    await site.ok('login', 'rebind', 'erin');
    assert.equal((await whoIs(await sessionOf(site, 'heir'))).name, 'erin');
    await allAnswer(true, belongings);
  });

  it('follows the entry of a person who was added by hand, and never logs in', async () => {
    const add = (name: string, uid: number) => site.token('add', name, '--token', '--squash', `${uid}:77`);
    const [stranger, token] = [await add('guest', 2302), await add('quinn', 2301)];
    await ldap.addPerson('guest', 2399, 3000, { shadowExpire: '1' });
    // She is not in the allowed group.
    await ldap.addPerson('quinn', 2301, 3005);
    await isBarred('quinn', null);
    await site.ok('client', 'set', 'quinn', '--squash', '2301:78');
    await ldap.set(personDn('quinn'), 'pwdAccountLockedTime', LOCKED);
    await site.answers(401, '/v1/login', { token });
    await ldap.set(personDn('quinn'), 'pwdAccountLockedTime');
    await site.answers(200, '/v1/login', { token });
    assert.deepEqual((await whoIs(token)).owner, { uid: 2301, gid: 78 });
    await ldap.remove(personDn('quinn'));
    await site.answers(401, '/v1/login', { token });
    await site.done('/v1/login', { token: stranger });
    await site.ok('login', 'rebind', 'quinn');
    await site.answers(200, '/v1/login', { token });
  });

  it('refuses settings that bar people, warns while many are barred, and forgets old reasons', async () => {
    await fails(
      /bar \d+ people.*alice: .*no such account.*--force/s,
      'login',
      'ldap',
      '--id-attribute',
      'cn',
    );
    await fails(/bob: the uid 2002 .* below --min-uid 10000/, 'login', 'ldap', '--min-uid', '10000');
    await site.ok('login', 'ldap', '--min-uid', '10000', '--force');
    await statusSays(
      /LDAP has barred \d+ of \d+ people, most often because the uid is below --min-uid/,
      true,
    );
    await isBarred('ops-2', /--min-uid/);
    await site.ok('login', 'ldap', '--min-uid', '1000');
    await statusSays(/has barred/, false);
    await isBarred('ops-2', null);
  });

  it('binds people to their new ids without a login', async () => {
    const token = await site.token('token', 'alice');
    await site.ok('login', 'ldap', '--id-attribute', 'cn', '--force');
    await site.answers(401, '/v1/login', { token });
    assert.match(await site.ok('login', 'rebind', '--all'), /devices and links stop until she logs in/);
    await site.answers(200, '/v1/login', { token });
    await isBarred('ops-2', null);
    // The entry with her uid has another name.
    await isBarred('erin', /waits for a new login/);
    await site.ok('login', 'ldap', '--id-attribute', 'entryUUID', '--force');
    await site.ok('login', 'rebind', '--all');
    await isBarred('alice', null);
  });

  it('takes a missing group for an outage', async () => {
    const token = await sessionOf(site, 'alice');
    await ldap.remove(groupDn('staff'));
    await statusSays(/log in by LDAP/, true);
    assert.match(await site.ok('login', 'show'), /no longer shows the group staff/);
    assert.equal((await tryPassword(site, { name: 'alice', password: passwordOf('alice') })).status, 503);
    await site.done('/v1/login', { token });
    await ldap.addGroup('staff', 3000, []);
    await statusSays(/log in by LDAP/, false);
  });

  it('ends a session after its time', async () => {
    await setLogin(site, 'ldap', ldap.url, '--session-time', '1');
    await site.answers(401, '/v1/login', { token: await sessionOf(site, 'alice') });
    assert.match(await setLogin(site, 'ldap', '--session-time', '12h'), /may log in: the group staff/);
  });
});

/** Goes to the provider and back, until the gateway sends the browser to the page. */
async function throughProvider(sub: string, change = (url: URL): URL => url): Promise<Reply> {
  let reply = await site.ask('/v1/login/oidc', { method: 'POST', headers: { origin: site.origin } });
  assert.equal(reply.status, 200, reply.text);
  for (
    let url: string = JSON.parse(reply.text).url;
    url.startsWith('https:');
    url = `${reply.headers['location']}`
  ) {
    const { pathname, search } = change(await provider.visit(url, sub));
    // Another gateway can finish the login.
    reply = await site.ask(pathname + search, {
      headers: { cookie: `ringfs-login=${cookieIn(reply)}` },
      gateway: 1,
    });
  }
  return reply;
}

async function providerSession(sub: string): Promise<string> {
  const reply = await throughProvider(sub);
  assert.match(
    `${reply.headers['set-cookie']}`,
    /^ringfs-token=/,
    Buffer.from(cookieIn(reply), 'base64url').toString(),
  );
  return cookieIn(reply);
}

async function providerRefuses(sub: string, pattern: RegExp): Promise<void> {
  const cookie = `${(await throughProvider(sub)).headers['set-cookie']}`.split(';')[0]!;
  assert.match(cookie, /^ringfs-login-problem=/);
  assert.match(JSON.parse((await site.ask('/v1/login/ways', { headers: { cookie } })).text).problem, pattern);
}

describe('login by OpenID Connect', () => {
  const olga = {
    preferred_username: 'olga',
    uidNumber: 2101,
    gidNumber: '3000',
    gidNumbers: [0, 3007],
    groups: ['files', 'lab'],
  };

  it('tests the provider and the secret before it stores them', async () => {
    await fails(
      /secret of the client is refused/,
      'login',
      'oidc',
      ...provider.flags(),
      '--client-secret-file',
      site.file('wrong'),
    );
    await fails(/certificate.*--ca-file/s, 'login', 'oidc', ...provider.flags().slice(0, -2));
    await fails(/https:\/\//, 'login', 'oidc', 'http://login.example.org');
    await fails(
      /calls its issuer https:\S+\d, so/,
      'login',
      'oidc',
      `${provider.issuer}/alias/`,
      ...provider.flags().slice(1),
    );
    await fails(/--email-domain/, 'login', 'oidc', ...provider.flags(), '--ids', 'machine');
    const policy = [
      '--allow-group',
      'files',
      '--gids',
      'lab=3001',
      '--homes',
      '--label',
      'Example',
      '--check-every',
      '1',
    ];
    const shown =
      (await setLogin(site, 'oidc', ...provider.flags(), ...policy)) +
      (await site.ok('login', 'show', '--json'));
    assert.ok(!shown.includes(CLIENT_SECRET));
  });

  it('sends the browser back to the address of a proxy, with PKCE, state and nonce', async () => {
    const headers = { origin: 'https://10.1.2.3:8443', 'sec-fetch-site': 'same-origin' };
    const reply = await site.done('/v1/login/oidc', { method: 'POST', headers });
    const query = new URL(JSON.parse(reply.text).url).searchParams;
    assert.equal(query.get('redirect_uri'), 'https://10.1.2.3:8443/v1/login/oidc');
    assert.ok(['code_challenge', 'state', 'nonce'].every((name) => query.get(name)!.length > 40));
    assert.match(`${reply.headers['set-cookie']}`, /HttpOnly; SameSite=Lax; .*Secure/);
  });

  it('refuses an expired or foreign token, and the answer for another browser', async (t) => {
    provider.accounts.set('sub-olga', olga);
    t.after(() => (provider.spoil = undefined));
    const changes = [
      { exp: 1 },
      { aud: 'other' },
      { iss: 'https://other.example.org' },
      { nonce: 'other' },
      {},
    ];
    for (const change of changes) {
      provider.spoil = (claims) => ({
        isForeign: Object.assign(claims, change) && Object.keys(change).length === 0,
      });
      await providerRefuses(
        'sub-olga',
        new RegExp(`login has failed: .*${Object.keys(change)[0] ?? 'signature'}`),
      );
    }
    provider.spoil = undefined;
    await providerRefuses('', /access_denied/);
    const reply = await throughProvider('sub-olga', (url) => new URL(url.href.replace('state=', 'state=x')));
    assert.deepEqual([reply.status, reply.headers['set-cookie']], [400, undefined]);
    await fails(/no client olga/, 'client', 'list', 'olga');
  });

  it('follows her groups and her account without another login', async () => {
    const token = await providerSession('sub-olga');
    assert.deepEqual((await clientOf('olga')).groups, [3000, 3001, 3007]);
    const belongings = await belongingsOf(token, '/home/olga/file');
    await site.done('/v1/login', { token, method: 'DELETE' });
    await site.answers(200, '/v1/list/lab', { token: belongings.device });
    provider.accounts.set('sub-olga', { ...olga, groups: ['files'] });
    await site.answers(403, '/v1/list/lab', { token: belongings.device });
    provider.accounts.delete('sub-olga');
    await allAnswer(false, belongings);
    provider.accounts.set('sub-olga', olga);
    await allAnswer(true, belongings);
  });

  it('tries a login in the browser of the administrator, and says that a revocation keeps nobody out', async () => {
    provider.accounts.set('sub-pia', { ...olga, preferred_username: 'pia', uidNumber: 2103 });
    const child = spawn(process.execPath, [
      RINGFS_MAIN,
      'login',
      'test',
      '--browser',
      site.origin,
      ...site.flags(),
    ]);
    let printed = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (printed += data));
    const back = await provider.visit(
      await until('it asks', () => /(https:\S+)\s+paste/.exec(printed)?.[1]),
      'sub-pia',
    );
    assert.equal((await site.ask(back.pathname + back.search)).status, 400);
    child.stdin.end(`${back.href}\n`);
    assert.deepEqual(await once(child, 'close'), [0, null], printed);
    assert.match(printed, /the claim groups has the groups files, lab/);
    assert.match(printed, /pia may log in: uid 2103/);
    await providerSession('sub-pia');
    assert.match((await site.run('client', 'revoke', 'pia')).stderr, /pia can still log in/);
  });

  it('gives a chosen name or uid nothing', async () => {
    provider.accounts.set('sub-twin', { ...olga, uidNumber: 2102 });
    assert.equal((await whoIs(await providerSession('sub-twin'))).name, 'olga-2');
    provider.accounts.set('sub-twin', olga);
    await providerRefuses('sub-twin', /uid of olga-2 has changed/);
    provider.accounts.set('sub-thief', olga);
    await providerRefuses('sub-thief', /uid 2101 belongs to olga/);
    provider.accounts.set('sub-thief', { ...olga, uidNumber: 0 });
    await providerRefuses('sub-thief', /one of the system/);
  });

  it('keeps the groups of LDAP for a person of both ways, and bars her when LDAP does', async () => {
    await sessionOf(site, 'alice');
    const { groups } = await clientOf('alice');
    provider.accounts.set('sub-alice', { ...olga, preferred_username: 'alice', uidNumber: 2001 });
    const token = await providerSession('sub-alice');
    assert.deepEqual((await clientOf('alice')).groups, groups);
    await ldap.set(personDn('alice'), 'pwdAccountLockedTime', LOCKED);
    await site.answers(401, '/v1/login', { token });
    await providerRefuses('sub-alice', /LDAP has closed the account/);
    await ldap.set(personDn('alice'), 'pwdAccountLockedTime');
    await isBarred('alice', null);
    await fails(/olga: .* below --min-uid/, 'login', 'oidc', '--min-uid', '3000');
    await fails(/--way ldap or/, 'login', 'rebind', '--all');
  });

  it('stores a token that comes late, and tells of one that was lost', async (t) => {
    t.after(() => (provider.beforeRenewal = undefined));
    const release = deferred();
    let renewals = 0;
    provider.beforeRenewal = (sub) => (sub === 'sub-alice' && ++renewals === 1 ? release.promise : undefined);
    await statusSays(/log in by OpenID Connect/, true);
    const given = provider.refreshTokens.length;
    await until('the others are checked', () => provider.refreshTokens.length > given + 2);
    release.resolve();
    await until('her next token is used', () => renewals > 1);
    assert.equal((await clientOf('alice')).barred, null);
    provider.beforeRenewal = (sub, response) => void (sub === 'sub-alice' && response.destroy());
    await isBarred('alice', /unknown outcome/);
  });

  it('lets nobody in while the servers hang, says so, and takes nothing away', async () => {
    const tokens = [await sessionOf(site, 'alice'), await providerSession('sub-olga')];
    const hung = async (): Promise<void> => {
      const [byPassword, byProvider] = await Promise.all([
        tryPassword(site, { name: 'alice', password: passwordOf('alice') }),
        // The gateway remembers the addresses of the provider for a second.
        until('the gateway asks the provider', async () => {
          const reply = await site.ask('/v1/login/oidc', {
            method: 'POST',
            headers: { origin: site.origin },
          });
          return reply.status !== 200 && reply;
        }),
      ]);
      for (const reply of [byPassword, byProvider]) {
        assert.match(`${reply.status} ${messageIn(reply)}`, /^503 .* not available/);
      }
      await statusSays(/log in by LDAP/, true);
      await statusSays(/log in by OpenID Connect/, true);
      assert.match(await site.ok('login', 'show'), /LDAP fails since .* no answer within 5 s/);
      for (const token of tokens) await site.done('/v1/login', { token });
    };
    await ldap.whileHung(() => provider.whileHung(hung));
    await statusSays(/log in by/, false);
  });

  it('offers each way in the browser, on a desktop and a phone', async (t) => {
    const browser = await launched();
    t.after(() => browser.close());
    const token = await site.token('token', 'dave');
    for (const [width, height] of [
      [1280, 800],
      [360, 700],
    ] as const) {
      const page = await browser.newPage({ viewport: { width, height }, ignoreHTTPSErrors: true });
      const look = async (name: string): Promise<void> => {
        await assertAccessible(page, name);
        await photograph(page, `login-${name}`);
      };
      await page.goto(`${site.origin}/#/lab/`);
      await page.getByRole('button', { name: 'Log in with Example' }).click();
      await page.getByRole('link', { name: 'sub-olga' }).click();
      await page.locator('#login-name', { hasText: 'olga' }).waitFor({ state: 'attached' });
      assert.equal(page.url(), `${site.origin}/#/lab/`);
      await logOut(page);

      await page.getByRole('textbox', { name: 'Name', exact: true }).fill('alice');
      await enter(page, 'Password', 'wrong');
      await page.getByText('The name or the password is wrong.').waitFor();
      await look('password');
      await enter(page, 'Password', passwordOf('alice'));
      await page.locator('#login-name', { hasText: 'alice' }).waitFor({ state: 'attached' });
      await page.getByRole('link', { name: 'Devices' }).click();
      await page.getByRole('button', { name: 'New token' }).click();
      await enter(page, 'Which device is it for?', 'tablet');
      await page.getByRole('button', { name: 'Done' }).click();
      await page.getByRole('button', { name: 'Revoke tablet' }).click();
      await page.getByText('Every device that uses “tablet” will lose access. No file changes.').waitFor();
      await page.click('#ask-confirm');
      await page.getByRole('button', { name: 'Revoke tablet' }).waitFor({ state: 'detached' });
      await logOut(page);

      await page.getByRole('button', { name: 'Use a token' }).click();
      await enter(page, 'Token', '“rft1.€”');
      await page.getByText('This is not a token.').waitFor();
      await look('token');
      await enter(page, 'Token', ` “${token}”\u200b`);
      await page.locator('#login-name', { hasText: 'dave' }).waitFor({ state: 'attached' });
      await page.close();
    }
    const page = await browser.newPage();
    await page.goto(`${site.origin}/#manage/people/`);
    await page.getByRole('button', { name: 'Use a token' }).click();
    await enter(page, 'Token', await site.token('token', 'ops'));
    await page.getByText('the account is not in the group staff').waitFor();
  });

  it('takes the ids from LDAP only for a verified address, and then obeys both', async () => {
    await setLogin(site, 'oidc', '--ids', 'ldap', '--email-domain', 'example.org');
    const dave = {
      email: 'Dave@example.org',
      email_verified: true,
      groups: ['files'],
      preferred_username: 'alice',
      uidNumber: 2001,
    };
    provider.accounts.set('sub-dave', { ...dave, email_verified: false });
    await providerRefuses('sub-dave', /has not verified/);
    provider.accounts.set('sub-dave', dave);
    const token = await providerSession('sub-dave');
    assert.deepEqual((await whoIs(token)).owner, { uid: 2004, gid: 3000 });
    await ldap.set(personDn('dave'), 'pwdAccountLockedTime', LOCKED);
    await site.answers(401, '/v1/login', { token });
    await fails(/takes its ids from LDAP/, 'login', 'disable', 'ldap');
  });

  it('gives no system account of the machine', async () => {
    await setLogin(site, 'oidc', '--ids', 'machine', '--account-claim', 'preferred_username');
    for (const [name, pattern] of [
      ['root', /one of the system/],
      ['--help', /no such account/],
    ] as const) {
      provider.accounts.set('sub-local', { ...olga, preferred_username: name });
      await providerRefuses('sub-local', pattern);
    }
  });
});

async function enter(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press('Enter');
}

async function logOut(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'Log out' }).click();
  await page.getByLabel('Password').waitFor();
}

describe('the login as a whole', () => {
  it('bars its people while it is off', async () => {
    const belongings = await belongingsOf(await sessionOf(site, 'alice'), '/home/alice/third');
    await site.ok('login', 'disable', 'oidc');
    await setLogin(site, 'disable', 'ldap');
    assert.equal((await tryPassword(site, { name: 'alice', password: passwordOf('alice') })).status, 404);
    await allAnswer(false, belongings);
    await site.ok('login', 'ldap', ...ldap.flags());
    await allAnswer(true, belongings);
  });

  it('has neither stored nor logged a secret', () => {
    assert.ok(provider.refreshTokens.length > 5);
    const secrets = ['pä55 of', READER_PASSWORD, CLIENT_SECRET, ...provider.refreshTokens];
    assert.deepEqual(
      secrets.filter((secret) => site.logs.includes(secret)),
      [],
    );
    const found = spawnSync('grep', ['-rlF', '-f', '-', site.group.root], {
      input: secrets.join('\n'),
      encoding: 'utf8',
    });
    assert.deepEqual([found.status, found.stdout], [1, '']);
  });
});
