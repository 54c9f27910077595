import assert from 'node:assert/strict';
import { chmodSync, mkdirSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { newClaim, readInvitation, redeem } from '../../src/admin/invitations/redeem.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { fails } from '../support/processes/run-ringfs.ts';
import { until } from '../support/processes/test-cluster.ts';

/** A user database with a person, whose groups are in a file, and a service. */
const GETENT = `#!/bin/sh
database=$1; shift 2
for name; do case $database:$name in
  passwd:ann) echo 'ann:x:4001:4001::/home/ann:/bin/sh' ;;
  passwd:web) echo 'web:x:33:33::/:/bin/false' ;;
  initgroups:ann) echo "ann $(cat "$(dirname "$0")/groups")" ;;
  initgroups:*) echo "$name" ;;
  *) status=2 ;;
esac; done
exit \${status:-0}
`;

/** The cases are the life of one cluster, in order. */
describe('the names of a cluster', () => {
  const { PATH } = process.env;
  let site: PeopleSite;
  let ann: string;

  const stored = async (name: string) =>
    JSON.parse(await site.ok('client', 'list', name, '--json')).clients[0];

  before(async () => {
    site = await PeopleSite.make();
    mkdirSync(site.file('bin'));
    chmodSync(site.file('bin/getent', GETENT), 0o700);
    site.file('bin/groups', '5000');
    process.env['PATH'] = `${site.file('bin')}:${PATH}`;
    await site.start(1);
  });
  after(async () => {
    process.env['PATH'] = PATH;
    await site.close();
  });

  it('make a person of an ordinary account, and a machine of any other name', async () => {
    ann = await site.token('add', 'ann', '--token');
    const { squash, account, groups } = await stored('ann');
    assert.deepEqual([squash, account, groups], ['4001:4001', 'ann', [4001, 5000]]);
    const { stderr } = await site.run('client', 'add', 'web', '--token');
    assert.match(stderr, /web is a machine: .*anonymous user.*\n.*client set web --root/);
    assert.equal((await stored('web')).rootSquash, true);
  });

  it('give a person one login for her home and the rest of the tree', async () => {
    const home = JSON.parse(await site.ok('client', 'home', 'ann', '--path', '/staff/ann', '--json'));
    assert.equal(JSON.parse((await site.done('/v1/login', { token: home.token })).text).path, '/');
    assert.deepEqual(JSON.parse(await site.ok('client', 'home', 'ann', '--json')), home);
    await site.ok('mkdir', '/open', '/open/home');
    await site.ok('chmod', '1777', '/open');
    await site.ok('chown', '4444', '/open/home');
    const below = ['client', 'home', 'bea', '--owner', '7:7', '--path', '/open/home/bea'];
    await fails(/home belongs to the user 4444.*could replace the home/s, ...below, ...site.flags());
  });

  it('follow a changed group without a command, and audit that', async () => {
    await site.audited({ audit: 'client.groups', target: 'ann', outcome: 'done' });
    await site.ok('mkdir', '/project');
    await site.ok('chown', '0:5000', '/project');
    await site.ok('chmod', '770', '/project');
    await site.ok('chmod', '755', '/');
    await site.answers(200, '/v1/list/project', { token: ann });
    site.file('bin/groups', '6000');
    await site.answers(403, '/v1/list/project', { token: ann });
    await until(
      'her keys have the new group',
      async () => (await stored('ann')).groups.join() === '4001,6000',
    );
    await site.answers(200, '/v1/list/staff/ann', { token: ann });
  });

  it('change their rights and keep their tokens, and doctor lists those that are root', async () => {
    assert.match(await site.ok('client', 'set', 'ann', '--root'), /^MORE RIGHTS: .* all files as root/);
    await site.audited({ audit: 'client.set', target: 'ann', outcome: 'done' });
    assert.match((await site.run('doctor')).stdout, /^note +.*as root: ann;/m);
    const narrow = ['--squash', '4001:4001', '--groups', '7,8', '--path', '/staff'];
    assert.match(
      await site.ok('client', 'set', 'ann', ...narrow),
      /^ann .*\/staff as 4001:4001 with the groups 7, 8;/,
    );
    await site.answers(200, '/v1/list/ann', { token: ann });
  });

  it('get their rights from an invitation', async () => {
    const join = async (name: string, ...flags: string[]) => {
      const invitation = readInvitation(await site.ok('invite', 'client', ...flags));
      const { rootActsAs } = await redeem(invitation, { name, claim: newClaim() }, 120_000);
      const { rootSquash, account, groups } = await stored(name);
      return [rootActsAs, rootSquash, account, groups];
    };
    assert.deepEqual(await join('a'), [65_534, true, undefined, undefined]);
    assert.deepEqual(await join('b', '--root'), [undefined, undefined, undefined, undefined]);
    assert.deepEqual(await join('c', '--user', 'ann'), [4001, undefined, 'ann', [4001, 6000]]);
  });
});
