import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { askForClients, ClusterClient, changeRights } from '../../src/admin/cluster-client.ts';
import { useAdministratorKeys } from '../../src/admin/discovery/keys.ts';
import { belowPermissions } from '../../src/core/access/grant.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { PeopleSite } from '../support/processes/people-site.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';

useCommandThread();

/** The cases are the life of one cluster, in order. */
describe('the past with the key of a person', () => {
  let site: PeopleSite;
  const asAnn = (...args: string[]): string[] => [...args, ...site.flags('ann.key')];

  async function put(path: string, owner: string, mode: string): Promise<void> {
    await site.ok('put', site.file('local', path), path);
    await site.ok('chown', owner, path);
    await site.ok('chmod', mode, path);
  }

  before(async () => {
    site = await PeopleSite.make();
    await site.start(1);
    site.file('ann.key', await site.ok('client', 'add', 'ann', '--squash', '4001:4001'));
    await site.ok('mkdir', '/open', '/closed');
    await site.ok('chmod', '700', '/closed');
    await put('/open/hers', '4001:4001', '600');
    await put('/open/his', '4002:4002', '600');
    await site.ok('snapshot', 'create', '/open', 'shown');
    await site.ok('snapshot', 'create', '/closed', 'hidden');
  });
  after(() => site.close());

  it('has only the snapshots that she may enter', async () => {
    const { snapshots } = JSON.parse(await succeeds(...asAnn('snapshot', 'list', '--json')));
    assert.deepEqual(
      snapshots.map(({ name }: { name: string }) => name),
      ['shown'],
    );
  });

  it('clones nothing if she may not read a file, and names no flag that clone lacks', async () => {
    await site.ok('mkdir', '/mine');
    await site.ok('chown', '4001:4001', '/mine');
    await fails(/\/open\/his\n.*a clone is made only whole/, ...asAnn('clone', '/open', '/mine/copy'));
    assert.equal(await succeeds(...asAnn('ls', '/mine')), '');
  });

  it('gives her with --at only what she could read then', async () => {
    await site.ok('rm', '/open/hers', '/open/his');
    assert.equal(await succeeds(...asAnn('cat', '/hers', '--at', 'shown')), '/open/hers');
    await fails(/permission denied/, ...asAnn('cat', '/his', '--at', 'shown'));
    await fails(/permission denied|no snapshot/, ...asAnn('ls', '/', '--at', 'hidden'));
  });

  it('lets her purge her own files, and audits that', async () => {
    await put('/open/slip', '4001:4001', '600');
    await put('/open/other', '4002:4002', '666');
    // The command makes a moment, which has both files.
    await site.ok('history', '/open/slip');
    await site.ok('rm', '/open/slip', '/open/other');
    await fails(/no earlier version of a file of yours/, ...asAnn('purge', '/open/other', '--yes'));
    assert.match(await succeeds(...asAnn('purge', '/open/slip', '--yes')), /1 file.*purged \/open\/slip/s);
    const event = await site.audited({ audit: 'purge', target: '/open/slip', outcome: 'done' });
    assert.deepEqual([event['who'], event['uid']], ['client ann', 4001]);
    await fails(/no earlier version/, ...asAnn('purge', '/open/slip', '--yes'));
    assert.match(await site.ok('purge', '/open/other', '--dry-run'), /of 1 file/);
  });

  it('needs `client set` for a purge if her name is of release 0.4.0', async () => {
    useAdministratorKeys(site.file('cluster.key'));
    const cluster = new ClusterClient([site.group.addresses()], 120_000);
    const rights = (await askForClients(cluster, undefined))[0]!.rights!;
    await changeRights(cluster, 'set', rights, belowPermissions(rights));
    await fails(/no right to purge.*ringfs client set ann/, ...asAnn('purge', '/open/slip', '--yes'));
    assert.match(await site.ok('client', 'set', 'ann'), /as before; its users may now purge their own files/);
    await fails(/no earlier version/, ...asAnn('purge', '/open/slip', '--yes'));
  });
});
