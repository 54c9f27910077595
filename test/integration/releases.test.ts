import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { whileLocked } from '../../src/cli/migrate/old-directory.ts';
import { ownClusters } from '../../src/io/os/own-clusters.ts';
import { ringfsProcesses } from '../../src/io/os/ringfs-processes.ts';
import { connect } from '../../src/library/index.ts';
import { cliError } from '../support/cli/cli-errors.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import {
  environment,
  isAlive,
  RINGFS_MAIN,
  ringfs,
  until,
  useDefaultRing,
} from '../support/processes/test-cluster.ts';
import {
  FIXTURES,
  RELEASES,
  type Release,
  ReleaseData,
  recordedInterface,
} from '../support/releases/fixtures.ts';
import {
  fieldsOf,
  portsFrom,
  RUNNING_KINDS,
  runningInterface,
} from '../support/releases/running-interface.ts';

useDefaultRing();

function dataOf(release: Release, t: TestContext): ReleaseData {
  const old = new ReleaseData(release);
  t.after(() => {
    ringfs('down', '--data', old.data);
    old.remove();
  });
  return old;
}

function json(...args: string[]): unknown {
  const { status, stdout, stderr } = ringfs(...args, '--json');
  assert.equal(status, 0, stderr);
  return JSON.parse(stdout.replace(/^ready /, ''));
}

function assertMountShowsAll(old: ReleaseData): void {
  const args = [path.join(FIXTURES, 'sample-tree.py'), 'list', path.join(old.data, 'mnt')];
  assert.deepEqual(JSON.parse(execFileSync('python3', args, { encoding: 'utf8' })), old.tree('data'));
}

describe('a cluster that a release has left behind in a crash', () => {
  it('of bfeb8cb6 has all files after a migration, and scripts of both releases work with it', async (t) => {
    const old = dataOf('bfeb8cb6', t);
    const { flags, ...addresses } = portsFrom(await freePorts(11));
    json('migrate', '--data', old.data);
    const today = fieldsOf('json up ', json('up', '--detach', '--data', old.data, ...flags));
    assertMountShowsAll(old);

    await until('the gateway has seen a comparison of the replicas', async () => {
      return (await (await fetch(`http://${addresses.gateway}/v1/activity`)).text()).includes('"agreed":["');
    });
    // Nothing names the key.
    const folder = old.path('folder');
    mkdirSync(folder);
    const env = environment();
    today.push(
      ...(await runningInterface({ ringfs: [process.execPath, RINGFS_MAIN], env, folder, ...addresses })),
    );
    today.push(...fieldsOf('json down ', json('down', '--data', old.data)));
    const recorded = RELEASES.flatMap((release) => recordedInterface(release, RUNNING_KINDS));
    assert.ok(recorded.includes('metric ringfs_surplus_blocks gauge'));
    assert.deepEqual(
      [...new Set(recorded)].filter((line) => !today.includes(line)),
      [],
    );
  });

  it('of d28b2845 has all files, gives its key only to its owner, and stops without run.json', async (t) => {
    const old = dataOf('d28b2845', t);
    const base = await freePorts(4);
    json('up', '--detach', '--data', old.data, '--base-port', String(base));
    assertMountShowsAll(old);

    const cwd = path.join(old.data, 'mnt/first');
    const inside = spawnSync(process.execPath, [RINGFS_MAIN, 'cat', '/first/grüße'], {
      cwd,
      encoding: 'utf8',
    });
    assert.equal(inside.stdout, 'a name in UTF-8', inside.stderr);
    const files = await connect({ servers: `localhost:${base}` });
    await files.close();
    const ofAnotherUser = ringfsProcesses().map((each) => ({ ...each, uid: each.uid + 1 }));
    assert.deepEqual(ownClusters(ofAnotherUser), []);

    await assert.rejects(
      whileLocked(old.servers, async () => {}),
      cliError(/in use.*\n.*ringfs down/),
    );
    const file = path.join(old.data, 'run.json');
    const run = JSON.parse(readFileSync(file, 'utf8')) as { startTicks: object };
    const pids = Object.keys(run.startTicks).map(Number);
    rmSync(file);
    const { stopped } = json('down', '--data', old.data) as { stopped: number[] };
    assert.deepEqual(stopped.sort(), pids.sort());
    assert.deepEqual(pids.filter(isAlive), []);
  });
});
