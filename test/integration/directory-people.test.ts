import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, before, it } from 'node:test';
import { sessionOf, setLogin } from '../support/login/logins.ts';
import { OpenLdap, personDn } from '../support/login/open-ldap.ts';
import { takesThread, useCommandThread } from '../support/processes/command-thread.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { shAsync, until } from '../support/processes/test-cluster.ts';

/** The cases are the life of one cluster with people from LDAP, in order. */

useCommandThread();
// To save CPU time, these get no process of their own.
const COMMANDS =
  'key rotate,key status,link list,login ldap,chmod,undelete,client list,client add,client revoke';
for (const words of COMMANDS.split(',')) takesThread(words.split(' '));

const MIB = 2 ** 20;
const PEOPLE = ['alice', 'bob', 'erin', 'erin-2'];

let site: PeopleSite;
let ldap: OpenLdap;

before(async () => {
  site = await PeopleSite.make();
  await site.start(1);
  ldap = await OpenLdap.start();
  for (const [at, name] of PEOPLE.entries()) await ldap.addPerson(name, 2001 + at, 3000);
  await setLogin(site, 'ldap', ...ldap.flags(), '--homes', '--home-quota', '1M', '--check-every', '1');
});
after(async () => {
  await site.close();
  await ldap?.close();
});

const json = async (target: string, token: string, method = 'GET', body?: object) =>
  JSON.parse((await site.done(target, { token, method, ...(body && { body: JSON.stringify(body) }) })).text);

it('gives each of several first logins at once the home with its quota', async () => {
  for (const name of PEOPLE) {
    const logIn = async (): Promise<void> => {
      const { quotas } = await json(`/v1/quota/home/${name}`, await sessionOf(site, name));
      assert.equal(quotas[0]?.bytes, MIB);
    };
    await Promise.all([logIn(), logIn(), logIn()]);
  }
  assert.doesNotMatch(site.logs, /gets no home|no administrator/);
});

it("tells nothing of another's closed home, and of a drop box only the room", async () => {
  const [alice, bob] = [await sessionOf(site, 'alice'), await sessionOf(site, 'bob')];
  await site.done('/v1/files/home/bob/public/a?parents', {
    method: 'PUT',
    token: bob,
    body: 'x'.repeat(777),
  });
  const told = async (path: string, token: string) => {
    const { quotas, freeBytes } = await json(`/v1/quota${path}`, token);
    const body = '<propfind xmlns="DAV:"><prop><quota-used-bytes/><quota-available-bytes/></prop></propfind>';
    const { text } = await site.done(`/dav${path}`, {
      method: 'PROPFIND',
      headers: { depth: '0' },
      token,
      body,
    });
    const [used, free] = ['used', 'available'].map((name) =>
      Number(new RegExp(`${name}-bytes[^>]*>(\\d+)`).exec(text)?.[1]),
    );
    return [quotas.length, used, ...[freeBytes, free].map((bytes) => (bytes > MIB ? 'cluster' : bytes))];
  };
  const room = [MIB - 777, MIB - 777];
  assert.deepEqual(await told('/home/bob', bob), [1, 777, ...room]);
  const cases = [
    ['700', '/home/bob', [0, 0, 'cluster', 'cluster']],
    ['744', '/home/bob', [0, 0, 'cluster', 'cluster']],
    ['711', '/home/bob/public', [0, 0, 'cluster', 'cluster']],
    ['733', '/home/bob', [0, 0, ...room]],
    ['755', '/home/bob/public', [1, 777, ...room]],
  ] as const;
  for (const [mode, path, wanted] of cases) {
    await site.ok('chmod', mode, '//home/bob');
    assert.deepEqual(await told(path, alice), wanted, mode);
  }
});

it('keeps a file when rclone fails to replace it over S3, and brings it back after WebDAV', async () => {
  const session = await sessionOf(site, 'alice');
  const { token } = await json('/v1/tokens', session, 'POST', { label: 'rclone' });
  const [file, large] = ['/home/alice/report', site.file('large', randomBytes(MIB).toString('hex'))];
  const rclone = (words: string): Promise<string> =>
    shAsync(
      `AWS_EC2_METADATA_DISABLED=true RCLONE_CONFIG_S3_SECRET_ACCESS_KEY=${token} RCLONE_CONFIG_DAV_BEARER_TOKEN=${token} ` +
        `rclone --config ${site.file('rclone.conf')} --retries 1 --low-level-retries 1 ${words}`,
    );
  await rclone(`config create s3 s3 provider=Other endpoint=http://${site.s3Address} access_key_id=alice`);
  await rclone(`config create dav webdav url=${site.origin}/dav/ vendor=owncloud`);
  await rclone(`copyto ${site.file('small', 'precious')} s3:${file.slice(1)}`);
  const content = async (): Promise<string> => (await site.ask(`/v1/files${file}`, { token })).text;
  await assert.rejects(rclone(`copyto ${large} s3:${file.slice(1)}`), /QuotaExceeded/);
  assert.equal(await content(), 'precious');
  await until(
    'history has the file',
    async () => (await json(`/v1/history${file}`, token)).versions[0]?.at ?? undefined,
  );
  await assert.rejects(rclone(`copyto ${large} dav:${file.slice(1)}`), /507/);
  await site.ok('undelete', `/${file}`);
  assert.equal(await content(), 'precious');
});

it('does not say of a barred person that she can log in, or that another entry may be hers', async () => {
  await ldap.remove(personDn('erin'));
  await until('erin is barred', async () => /barred/.test(await site.ok('client', 'list', 'erin')));
  await site.ok('client', 'add', 'erin-laptop', '--token');
  const said = await site.ok('client', 'revoke', 'erin', '--person');
  assert.match(said, /may be hers too: erin-laptop\nerin was barred: /);
  assert.doesNotMatch(said, /can still log in/);
  await site.ok('client', 'revoke', 'erin-laptop');
});

it('counts and marks the links from sessions that end with the old cluster key', async () => {
  await site.ok('client', 'revoke', 'alice');
  const share = async () => json('/v1/links/home/bob/public/a', await sessionOf(site, 'bob'), 'POST');
  const listed = async () => (await json('/v1/links', await sessionOf(site, 'bob'))).links;
  const holders = async (): Promise<string[]> =>
    JSON.parse(await site.ok('key', 'status', '--json')).holders.map(
      ({ name, state, kind }: Record<string, string>) => `${name}: ${state} ${kind}`,
    );
  const old = await share();
  assert.match(await site.ok('key', 'rotate'), /bob .* old links.*1 holder needs it/s);
  assert.match(await site.ok('link', 'list'), /or with the old key.*ending with the old cluster key: 1/s);
  const fresh = await share();
  assert.deepEqual(await listed(), [
    { ...fresh, endsWithKey: false },
    { ...old, endsWithKey: true },
  ]);
  await site.answers(200, old.url);
  await site.ok('key', 'rotate', '--finish');
  await site.answers(404, old.url);
  await site.answers(200, fresh.url);
  assert.deepEqual(await holders(), ['bob: dead links']);
  const third = await share();
  assert.deepEqual(await listed(), [third, fresh, { ...old, url: null, problem: 'ended' }]);
  await site.done(`/v1/links?id=${old.id}`, { method: 'DELETE', token: await sessionOf(site, 'bob') });
  assert.deepEqual(await holders(), []);
});
