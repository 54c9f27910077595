import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { upOptions } from '../../../src/daemon/local-cluster/up-options.ts';
import { replicasMismatch } from '../../../src/daemon/server/block-role.ts';
import {
  claimDataDirectory,
  recordInitialMembers,
  storedIdentity,
} from '../../../src/daemon/server/identity.ts';
import { optionsOf, serveUntil } from '../../../src/daemon/server/run-server.ts';
import { RaftStatus, ServerStatus } from '../../../src/gen/ringfs/v1/admin.ts';
import { CliError } from '../../../src/text/cli-error.ts';
import { REPLICAS_MAX } from '../../../src/text/values.ts';
import { refusedLine, serverValues, upFlags } from '../../support/cli/command-line.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

let dir = '';
beforeEach(() => {
  dir = mkdtempSync(path.join(tmpdir(), 'ringfs-server-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

/** Makes the data directory of a server that was a member of a cluster. */
function makeUsed(clusterId: string, serverId: string): void {
  recordInitialMembers(dir, claimDataDirectory(dir, { clusterId, serverId }), {});
  mkdirSync(path.join(dir, 'meta', 'log'), { recursive: true });
}

const options = (...args: string[]) =>
  optionsOf(serverValues(['--id', 's1', '--listen', 'h1:1', '--data', dir, ...args]), '1');

describe('the owner of the root directory', () => {
  it('is a user and a group', async () => {
    const { rootOwner } = await options('--peers=s1=h1:1', '--root-owner=7:8');
    assert.deepEqual(rootOwner, { uid: 7, gid: 8 });
    assert.equal((await options('--peers=s1=h1:1')).rootOwner, undefined);
    for (const bad of ['7', '7:8:9', 'me:us', '-1:0', '4294967295:0', ':']) {
      assert.throws(() => options(`--root-owner=${bad}`), refusedLine(/--root-owner/));
    }
  });
});

describe('the cluster of a server', () => {
  it('is made from --peers, and does not change when a peer moves', async () => {
    const first = await options('--peers=s2=h2:1,s1=h1:1');
    assert.equal(first.clusterId, 's1=h1:1,s2=h2:1');
    makeUsed(first.clusterId, 's1');
    const moved = await options('--peers=s1=h1:1,s2=h9:1');
    assert.equal(moved.clusterId, first.clusterId);
    claimDataDirectory(dir, { clusterId: moved.clusterId, serverId: 's1' });
  });

  it('can change as long as the directory has no data', async () => {
    const wrong = await options('--peers=s1=h1:1,s2=h2:1');
    const before = claimDataDirectory(dir, { clusterId: wrong.clusterId, serverId: 's1' });
    const right = await options('--peers=s1=h1:1,s3=h3:1');
    assert.equal(right.clusterId, 's1=h1:1,s3=h3:1');
    const after = claimDataDirectory(dir, { clusterId: right.clusterId, serverId: 's1' });
    assert.notEqual(after.instanceId, before.instanceId);
  });

  it('follows --cluster-id, which must match the data directory', async () => {
    makeUsed('old', 's1');
    const { clusterId } = await options('--peers=s1=h1:1', '--cluster-id=new');
    assert.equal(clusterId, 'new');
    assert.throws(() => claimDataDirectory(dir, { clusterId, serverId: 's1' }), CliError);
  });

  it('of a damaged directory is not guessed, and the advice is not an empty directory', async () => {
    assert.equal(storedIdentity(dir), undefined);
    writeFileSync(path.join(dir, 'ringfs.json'), '{');
    await assert.rejects(
      options('--peers=s1=h1:1'),
      (error) => error instanceof CliError && /with its usual settings/.test(error.hint ?? ''),
    );
  });
});

interface Told {
  readonly clusterId: string;
  readonly voters: readonly string[];
  readonly learners?: readonly string[];
  readonly leader?: string;
  /** Present if the answering server is the leader: the last entry that each learner has stored. */
  readonly progress?: Record<string, number>;
}

describe('a server that joins', () => {
  const NO_RAFT = RaftStatus.decode(new Uint8Array(0));
  const NO_STATUS = ServerStatus.decode(new Uint8Array(0));
  function statusOf(address: string, told: Told): ServerStatus {
    const { clusterId, voters, learners = [], leader = '', progress } = told;
    const peers = Object.entries(progress ?? {}).map(([id, matchIndex]) => ({
      id,
      matchIndex,
      state: 'probe',
      recentlyActive: false,
    }));
    const raft = {
      ...NO_RAFT,
      role: progress === undefined ? 'follower' : 'leader',
      leaderId: leader,
      voters: [...voters],
      learners: [...learners],
      peers,
    };
    const metaMembers = [...voters, ...learners].map((id) => ({ id, address: `h${id.slice(1)}:1` }));
    return { ...NO_STATUS, address, clusterId, raft, metaMembers };
  }
  const join = (statuses: Record<string, Told>, ...args: string[]) =>
    optionsOf(serverValues(['--id=s4', '--listen=h4:1', '--data', dir, '--join=h1:1,h2:1', ...args]), '1', {
      fetchStatus: async (address) => {
        const found = statuses[address];
        if (found === undefined) throw new Error(`${address}: refused`);
        return statusOf(address, found);
      },
    });
  const refused = (pattern: RegExp, promise: Promise<unknown>) =>
    assert.rejects(promise, (error) => error instanceof CliError && pattern.test(error.message));
  const voters = ['s1', 's2', 's3'];

  it('learns the cluster from any server that answers', async () => {
    const options = await join({ 'h2:1': { clusterId: 'c', voters } });
    assert.equal(options.clusterId, 'c');
    assert.deepEqual(options.peers, []);
    assert.deepEqual(options.contacts, ['h1:1', 'h2:1']);
    assert.equal(options.advertise, 'h4:1');
  });

  it('with --rejoin, does not take itself for new on the word of a server without metadata', async () => {
    const blank = { 'h1:1': { clusterId: 'c', voters: [] } };
    await refused(/none can tell whether s4 was a member/, join(blank, '--rejoin'));
    assert.equal((await join(blank, '--rejoin', '--roles=block')).clusterId, 'c');
  });

  it('does not ask if it is a member, or a block node whose directory names the cluster', async () => {
    claimDataDirectory(dir, { clusterId: 'c', serverId: 's4' });
    await refused(/no server of --join answers/, join({}));
    makeUsed('c', 's4');
    assert.equal((await join({})).clusterId, 'c');
    rmSync(path.join(dir, 'meta'), { recursive: true });
    await refused(/no server of --join answers/, join({}));
    assert.equal((await join({}, '--roles=block')).clusterId, 'c');
  });

  it('does not start without an answer, with servers of two clusters, or with --peers', async () => {
    await refused(/no server of --join answers \(h1:1: refused; h2:1: refused\)/, join({}));
    await refused(
      /two clusters/,
      join({ 'h1:1': { clusterId: 'c', voters }, 'h2:1': { clusterId: 'd', voters } }),
    );
    await refused(/--peers starts a new cluster/, join({}, '--peers=s4=h4:1'));
    await refused(
      /the cluster 'c', but this server belongs to 'd'/,
      join({ 'h1:1': { clusterId: 'c', voters } }, '--cluster-id=d'),
    );
  });

  it('does not start as a voter that has lost its data, even if directory or flags name the cluster', async () => {
    const known = { 'h1:1': { clusterId: 'c', voters } };
    await refused(/has a member s1 already/, join(known, '--id=s1'));
    await refused(/has a member s1 already/, join(known, '--id=s1', '--cluster-id=c'));
    makeUsed('c', 's1');
    rmSync(path.join(dir, 'meta'), { recursive: true });
    await refused(/has a member s1 already/, join(known, '--id=s1'));
    assert.equal((await join({ 'h1:1': { clusterId: 'c', voters: ['s2'] } }, '--id=s1')).clusterId, 'c');
  });

  it('may be a learner that was never started, but not one that has lost its data', async () => {
    const learners = ['s4'];
    const follower = { clusterId: 'c', voters, learners, leader: 's3' };
    const leader = (matchIndex: number): Told => ({ ...follower, progress: { s4: matchIndex } });
    await refused(/its leader.*does not answer/, join({ 'h1:1': follower }));
    await refused(/its leader.*does not answer/, join({ 'h1:1': follower, 'h3:1': follower }));
    await refused(/has a member s4 already/, join({ 'h1:1': follower, 'h3:1': leader(7) }));
    assert.equal((await join({ 'h1:1': follower, 'h3:1': leader(0) })).clusterId, 'c');
    assert.equal((await join({ 'h2:1': leader(0) })).clusterId, 'c');
  });
});

describe('copies of each block', () => {
  it('have the same limit for up and for a server', async () => {
    const most = `--replicas=${REPLICAS_MAX}`;
    const tooMany = `--replicas=${REPLICAS_MAX + 1}`;
    const up = (replicas: string) => upOptions(upFlags('--data', dir, '--nodes=50', replicas), () => 'c');
    assert.equal(up(most).cluster.replicas, REPLICAS_MAX);
    assert.equal((await options('--peers=s1=h1:1', most)).replicas, REPLICAS_MAX);
    assert.throws(() => up(tooMany), refusedLine(/--replicas/));
    assert.throws(() => options('--peers=s1=h1:1', tooMany), refusedLine(/--replicas/));
  });

  it('must be as many as the cluster has', () => {
    assert.equal(replicasMismatch(3, 3), undefined);
    assert.equal(replicasMismatch(3, 0), undefined, 'not initialised yet');
    assert.match(replicasMismatch(2, 3) ?? '', /--replicas is 2, but the cluster has 3/);
  });
});

describe('the end of a server', () => {
  const forever = new Promise<string>(() => {});

  it('is a success after a signal', async () => {
    let stopped = 0;
    const server = { failed: forever, stop: async () => void stopped++ };
    await serveUntil(server, Promise.resolve('SIGTERM'), { id: 's1', logger: new RecordingLogger() });
    assert.equal(stopped, 1);
  });

  it('is a failure in the log and the exit status if the server cannot continue', async () => {
    const logger = new RecordingLogger();
    const stop = (): Promise<void> => Promise.reject(new Error('disk'));
    const server = { failed: Promise.resolve('the disk is gone'), stop };
    await assert.rejects(
      serveUntil(server, forever, { id: 's1', logger }),
      (error) => error instanceof CliError && error.exitCode === 1 && /the disk is gone/.test(error.message),
    );
    assert.ok(logger.has('this server cannot continue and stops'));
  });
});
