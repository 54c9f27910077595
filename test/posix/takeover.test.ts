import { it } from 'node:test';
import { TestCluster } from '../support/processes/test-cluster.ts';
import { runTakeoverTrial } from './takeover-trial.ts';

it('programs go on through upgrades and kills of their mount, and lose nothing', async (t) => {
  const cluster = await TestCluster.start();
  t.after(() => cluster.remove());
  for (const line of await runTakeoverTrial({ servers: cluster, upgrades: 2, kills: 4 })) t.diagnostic(line);
});
