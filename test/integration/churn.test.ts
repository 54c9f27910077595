import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { after, before, describe, it } from 'node:test';
import { seededRandom } from '../../src/base/random.ts';
import { BlockChurn, type Disturbance } from '../support/processes/block-churn.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { ServerProcesses } from '../support/processes/server-processes.ts';
import { until, useDefaultRing } from '../support/processes/test-cluster.ts';
import { VerifiedLoad } from '../support/processes/verified-load.ts';

useDefaultRing();

const SERVERS = 6;
const STEPS: readonly Disturbance[] = ['kill', 'add', 'drain', 'restart'];

describe('a ring under load whose processes are killed, restarted, added and drained', () => {
  let servers: ServerProcesses;
  let load: VerifiedLoad | undefined;

  before(async () => {
    // This includes the ports of the servers that are added later.
    const basePort = await freePorts(SERVERS + STEPS.length);
    servers = new ServerProcesses({ directory: tmpdir(), basePort });
    for (let i = 0; i < SERVERS; i++) servers.start(servers.make());
    await servers.allAlive(servers.ids);
  });
  after(async () => {
    await load?.close();
    await servers.close();
  });

  it('fails no read and no write, and has every block on R nodes at the end', async (t) => {
    load = await VerifiedLoad.connect({
      addresses: servers.metaAddresses,
      random: seededRandom(1),
      writers: 1,
      readers: 1,
      fileBytesMax: 100_000,
      filesMax: 60,
      thinkMs: 20,
      timeoutMs: 120_000,
    });
    load.start();
    const churn = new BlockChurn(
      { servers, random: seededRandom(1) },
      { servers: SERVERS, downMax: 1, downMs: 2_000, say: (what) => t.diagnostic(what) },
    );
    for (const step of STEPS) {
      await churn.carryOut(step);
      const { writes, reads } = load.counts;
      await until(
        'the load continues',
        () => load!.counts.writes > writes + 5 && load!.counts.reads > reads + 5,
      );
    }
    await load.stop();
    await until('every block is on R nodes', async () => {
      const { status } = await servers.ringfs('fsck', '--fast');
      return status === 0;
    });
    await load.readEverything();
    assert.deepEqual(load.failures, []);
    const { kills, restarts, adds, drains, removals } = churn.counts;
    assert.deepEqual([kills, restarts, adds, drains, removals], [1, 1, 1, 1, 1]);
    t.diagnostic(JSON.stringify(load.counts));
  });
});
