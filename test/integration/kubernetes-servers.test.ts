/** The chart's controller with real servers. Each test builds on the earlier ones. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { ClusterClient } from '../../src/admin/cluster-client.ts';
import { createLogger } from '../../src/io/log/pino-logger.ts';
import { connect } from '../../src/library/index.ts';
import type { Step } from '../../src/volumes/kubernetes/servers/plan.ts';
import { ServerOperator } from '../../src/volumes/kubernetes/servers/server-operator.ts';
import { changeCluster } from '../../src/volumes/processes/csi.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { until, useDefaultRing } from '../support/processes/test-cluster.ts';
import { FakeKubernetes, PODS_MAX, SET } from '../support/volumes/fake-kubernetes.ts';

useDefaultRing();

const WAIT_MS_MAX = 240_000;
const CONTENTS = Array.from({ length: 24 }, () => randomBytes(100_000));

describe('the servers of the Helm chart', () => {
  const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-chart-'));
  let kubernetes: FakeKubernetes;
  let operator: ServerOperator;
  let nowMs = 0;
  const first = (): string => kubernetes.addressOf('server-0');

  before(async () => {
    kubernetes = new FakeKubernetes(folder, await freePorts(2 * PODS_MAX));
    const logger = createLogger({ level: 'silent', format: 'json' });
    // The controller never rests, and tells each wait.
    const clock = { nowMs: () => (nowMs += 60_000) };
    const options = { name: SET, addressOf: kubernetes.addressOf, settleMs: 0 };
    operator = new ServerOperator({ api: kubernetes, clock, logger, change: changeCluster }, options);
  });
  after(async () => {
    await kubernetes.close();
    rmSync(folder, { recursive: true });
  });

  /** Returns the steps until the servers are right, or until the controller waits for `reason`. */
  async function run(reason?: RegExp): Promise<string[]> {
    const taken: string[] = [];
    let step: Step | undefined;
    const round = async (): Promise<boolean> => {
      kubernetes.sync();
      step = await operator.round();
      if (step === undefined) return reason === undefined;
      if (step.kind !== 'wait') taken.push(`${step.kind} ${step.id.slice(-1)}`);
      return step.kind === 'wait' && reason?.test(step.reason) === true;
    };
    await until('the controller is done', round, WAIT_MS_MAX).catch((error) =>
      assert.fail(`${error} after ${taken.join(', ')}: ${JSON.stringify(step)}`),
    );
    return taken;
  }

  function change(values: Partial<FakeKubernetes['release']>, reason?: RegExp): Promise<string[]> {
    kubernetes.release = { ...kubernetes.release, ...values };
    return run(reason);
  }

  async function check(voters: number): Promise<void> {
    const members = await new ClusterClient([first()], WAIT_MS_MAX).members();
    assert.deepEqual(
      members.map(({ id, role }) => `${id} ${role !== 'learner'}`),
      Array.from({ length: voters }, (_, ordinal) => `server-${ordinal} true`),
    );
    await using files = await connect({ servers: first(), logLevel: 'silent' });
    for (const [at, content] of CONTENTS.entries()) assert.ok(content.equals(await files.readFile(`/${at}`)));
  }

  it('grow from one to three, and never rest at two voters', async () => {
    await run();
    kubernetes.hasNodeKey = true;
    await using files = await connect({ servers: first(), logLevel: 'silent' });
    for (const [at, content] of CONTENTS.entries()) await files.write(`/${at}`, content);
    kubernetes.pending.add('server-2');
    assert.deepEqual(await change({ count: 3 }, /^server-2 does not run [^;]*$/), ['add 1']);
    kubernetes.pending.clear();
    assert.deepEqual(await run(), ['add 2', 'promote 2', 'promote 1']);
    await check(3);
  });

  it('hold an upgrade beside a lost claim, say why, and heal', async (t) => {
    t.after(() => kubernetes.pending.clear());
    kubernetes.pending.add('server-0');
    await kubernetes.loseClaim('server-0');
    await run(/server-0 does not run/);
    // An unsound server is first in line, and server-1 is unsound until it follows the new leader.
    const held = /the restart of server-2 waits: server-0 does not run/;
    assert.deepEqual(await change({ revision: 'second' }, held), ['restart 0']);
    // The first round of a wait makes no event.
    assert.deepEqual(await run(held), []);
    assert.match(kubernetes.events.join('\n'), held);
    kubernetes.pending.clear();
    assert.deepEqual((await run()).sort(), ['restart 1', 'restart 2']);
    await check(3);
  });

  it('keep their votes through a crash during a shrink, and drain before they go', async () => {
    for (const name of kubernetes.pods) await kubernetes.crash(name);
    const taken = await change({ count: 1, blockNodes: 1 });
    assert.deepEqual(taken.slice(0, 2), ['drain 2', 'removeNode 2']);
    assert.deepEqual(taken.slice(2).sort(), ['removeMember 1', 'removeMember 2', 'restart 1', 'stop 2']);
    assert.deepEqual(await change({ blockNodes: 0 }), ['drain 1', 'removeNode 1', 'stop 1']);
    await check(1);
  });

  it('grow again on the claims that were left', async () => {
    await change({ count: 3 });
    await check(3);
  });

  it('heal a lost claim of the one server that is to stay', async () => {
    await kubernetes.loseClaim('server-0');
    await change({ count: 1 });
    await check(1);
  });

  it('start no empty cluster when all claims are lost', async () => {
    await change({ count: 3 });
    for (const name of kubernetes.pods) await kubernetes.loseClaim(name);
    await run(/has no leader.*no empty cluster starts/);
    await until('all servers have refused', () =>
      kubernetes.pods.every((name) => /no server of --join answers.*\n.*\n$/.test(kubernetes.logOf(name))),
    );
  });
});
