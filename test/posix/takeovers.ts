/**
 * npm run test:takeover -- [--upgrades N] [--kills N] [--servers ADDRESSES] [--pace N]
 *   [--ringfs COMMAND]
 * Needs root, git, Python and PostgreSQL. Without --servers, it starts a cluster.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { integer } from '../../src/text/values.ts';
import { RINGFS_SCRIPT, TestCluster } from '../support/processes/test-cluster.ts';
import { useOwnSettings } from '../support/sandbox/sandbox.ts';
import { runTakeoverTrial } from './takeover-trial.ts';

const text = { type: 'string' } as const;
const { values } = parseArgs({
  options: { upgrades: text, kills: text, servers: text, pace: text, ringfs: text },
});
const options = {
  upgrades: integer(0, 10_000)(values.upgrades ?? '100'),
  kills: integer(0, 10_000)(values.kills ?? '100'),
  pace: integer(1, 100)(values.pace ?? '1'),
  ringfs: values.ringfs ?? RINGFS_SCRIPT,
};
const settings = mkdtempSync(path.join(tmpdir(), 'ringfs-takeovers-'));
useOwnSettings(settings);
const servers = values.servers ?? (await TestCluster.start());
try {
  const lines = await runTakeoverTrial({ servers, ...options });
  process.stdout.write(`${lines.join('\n')}\n1 passed, 0 failed\n`);
} finally {
  if (typeof servers !== 'string') await servers.remove();
  rmSync(settings, { recursive: true, force: true });
}
