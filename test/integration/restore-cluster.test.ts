/** `ringfs init --restore` on a machine of its own, after the loss of the only server. */
import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { it } from 'node:test';
import { freePorts } from '../support/processes/free-ports.ts';
import { removeFolder } from '../support/processes/remove-folder.ts';
import { SetupMachine } from '../support/processes/setup-machine.ts';

it('brings a cluster back with its settings, after an interruption too', async (t) => {
  // The machines share /tmp with this one.
  const safe = mkdtempSync('/tmp/ringfs-restore-');
  t.after(() => removeFolder(safe));
  const init = `archive/ringfs init --advertise 127.0.0.1:${await freePorts(1)}`;
  const lost = await SetupMachine.start('host1');
  await lost
    .run(`umask 077; ${init}
      mkdir project; echo text >project/paper; ringfs put project /
      ringfs client add alice --path /project --root >${safe}/alice.key
      ringfs backup create ${safe}/place; cp /etc/ringfs/cluster.key ${safe}`)
    .finally(() => lost.remove());

  const host = await SetupMachine.start('host2');
  t.after(() => host.remove());
  const restore = `${init} --restore ${safe}/place --old-key ${safe}/cluster.key`;
  const killed = await host.attempt(`RINGFS_FAILPOINT='begin the cluster on host2' ${restore} && :`);
  assert.equal(killed.code, 137, killed.stderr);

  const said = await host.run(`${restore} --take-over`);
  assert.match(said, /The files are back, with 1 client, 0 quotas, 1 retention/);
  assert.match(said, /also those that were revoked since.*This cluster replaces its original/s);
  assert.doesNotMatch(await host.run('cat /etc/ringfs/server.yaml'), /restores|cluster-id/);
  assert.equal(await host.run(`ringfs cat /paper --key ${safe}/alice.key`), 'text\n');
  assert.equal(JSON.parse(await host.run(`ringfs backup create ${safe}/place --json`)).hasSettings, true);
});
