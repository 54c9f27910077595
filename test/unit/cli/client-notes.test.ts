import assert from 'node:assert/strict';
import { test } from 'node:test';
import { silentClientFindings } from '../../../src/admin/health/cluster-findings.ts';
import { lineOf } from '../../../src/admin/health/finding.ts';
import { clientNotes } from '../../../src/cli/commands/status.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';

test('the status has the hits and losses of all clients, also under a new leader', async () => {
  const cluster = new MetaCluster();
  const notes = (): string => clientNotes({ clients: cluster.leader?.server.clientCounts() }).join('\n');
  const clients = [await cluster.leased('a'), await cluster.leased('b')];
  assert.equal(notes(), '');
  for (const client of clients) {
    client.counts = () => ({
      changesLost: 1,
      bytesLost: 1024,
      blockReads: 10,
      memoryHits: 4,
      diskHits: 3,
      conflicts: 3,
    });
  }
  cluster.elect(1);
  await cluster.timers.advance(2_000);
  assert.match(notes(), /20 times; cache hits: 8 in memory, 6 on disk\n.* lost 2 changes and 2.0 KiB/);
  assert.match(notes(), /met 6 conflicts/);
});

for (const leader of [0, 1]) {
  test(`a silent client is named in the status and in the log of ${leader === 0 ? 'its' : 'a new'} leader`, async () => {
    const cluster = new MetaCluster();
    const { timers, network, logger } = cluster;
    const servers = cluster.members.map(({ address }) => address);
    const notes = (): string[] =>
      silentClientFindings({ silentClients: cluster.leader?.server.silentClients()?.clients }).map(lineOf);
    const logged = (): string[] =>
      logger.lines.flatMap(({ fields, message }) =>
        'client' in fields && /silent/.test(message)
          ? [`${String(fields.client).slice(0, 9)} ${message.split(';')[0]}`]
          : [],
      );
    await cluster.leased('busy');
    const lid = await cluster.leased('lid', { clientName: 'lid:7:/mnt\u001b' });
    await timers.advance(5_000);
    assert.deepEqual(notes(), []);
    network.partition(['lid'], servers);
    if (leader !== 0) cluster.elect(leader);
    await timers.advance(5_000);
    assert.match(notes().join('\n'), /^client lid:7:\/mnt\? .*has been silent for [45] s/);
    assert.equal(notes().length, 1);
    network.heal();
    await timers.advance(5_000);
    assert.deepEqual(notes(), []);
    network.partition(['lid'], servers);
    await timers.advance(40_000);
    assert.deepEqual(notes(), []);
    await timers.resolve(cluster.leader!.server.evict(lid.stats().session));
    assert.deepEqual(logged(), [
      'lid:7:/mn a client is silent',
      'lid:7:/mn a silent client answers again',
      'lid:7:/mn a client is silent',
      'lid:7:/mn evicting a silent client',
      'lid:7:/mn the session of a silent client has ended',
    ]);
  });
}
