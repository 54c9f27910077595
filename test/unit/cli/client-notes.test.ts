import assert from 'node:assert/strict';
import { test } from 'node:test';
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
