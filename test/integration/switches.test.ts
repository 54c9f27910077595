import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { BlockService, MetaService, RaftService } from '../../src/gen/ringfs/v1/service.ts';
import { withWorkers } from '../support/processes/mount-processes.ts';
import { RINGFS_SCRIPT, sh, TestCluster } from '../support/processes/test-cluster.ts';

describe('a cluster with RINGFS_DISABLE=all', () => {
  let cluster: TestCluster;
  before(async () => {
    // The trace of grpc-js shows which messages have passed its call layer.
    Object.assign(process.env, { RINGFS_DISABLE: 'all', GRPC_TRACE: 'server_call', GRPC_VERBOSITY: 'DEBUG' });
    cluster = await TestCluster.start();
  });
  after(() => {
    // Lines that are not JSON would be reported as signs of a crash.
    sh(`sed -i '/| server_call |/d' ${cluster.data}/logs/*.log`);
    return cluster.remove();
  });

  it('keeps small and large files through the death of its leader', async () => {
    const source = `${dirname(cluster.data)}/source`;
    sh(`cp -r ${dirname(RINGFS_SCRIPT)}/proto ${source} && head -c 20M /dev/urandom > ${source}/large`);
    sh(`cp -r ${source} before && sync -f . && sync before/large`, cluster.mount);
    process.kill((await cluster.leader()).pid!, 'SIGKILL');
    sh(`cp -r ${source} after`, cluster.mount);
    for (const name of ['before', 'after']) {
      sh(
        `${RINGFS_SCRIPT} get /${name} ${name} --data ${cluster.data} && diff -r source ${name}`,
        dirname(cluster.data),
      );
    }
    await cluster.healthy();
  });

  it('has passed the messages of each kind of stream through grpc-js, in both directions', () => {
    const logs = sh(
      `cat ${cluster.data}/logs/s*.log | grep -oE '/ringfs[^ ]* (received|sent) data' | sort -u`,
    );
    for (const { path } of [MetaService.session, BlockService.exchange]) {
      assert.ok(logs.includes(`${path} received`) && logs.includes(`${path} sent`), logs);
    }
    assert.ok(logs.includes(`${RaftService.messages.path} received`), logs);
  });

  it('runs without flags of V8 and without locked memory, and says so', () => {
    const { servers, mountPid } = readRun(cluster.data)!;
    for (const pid of [...withWorkers(mountPid), ...servers.map((server) => server.pid)]) {
      const [, guard, program] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
      assert.match(`${guard} ${program}`, /^--inspect-port=\S+ \S+main\.js$/);
      assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^VmLck:\s+0 kB/m);
    }
    for (const name of ['mount', 's1']) {
      assert.match(readFileSync(`${cluster.data}/logs/${name}.log`, 'utf8'), /"disabled":\["grpc-framing"/);
    }
  });

  it('unmounts and stops', async () => {
    assert.equal(await cluster.stop(), 0);
  });
});

it('without its sockets, gRPC still checks certificates and follows a change of keys', () => {
  const pattern = '^(let servers|keep out peers|keep a client|are replaced in two|change in a running)';
  const args = [
    '--test-reporter=tap',
    `--test-name-pattern=${pattern}`,
    `${import.meta.dirname}/../contract/transport-keys.test.js`,
  ];
  const env = { ...process.env, RINGFS_DISABLE: 'grpc-sockets', NODE_TEST_CONTEXT: undefined };
  const { stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
  assert.match(stdout, /^# pass 5\n# fail 0$/m);
});

it('a command refuses an unknown name in RINGFS_DISABLE', () => {
  const env = { ...process.env, RINGFS_DISABLE: 'grpc' };
  const { status, stderr } = spawnSync(RINGFS_SCRIPT, ['key', 'new'], { env, encoding: 'utf8' });
  assert.equal(status, 1);
  assert.match(stderr, /^ringfs: RINGFS_DISABLE has the unknown name "grpc"/);
});
