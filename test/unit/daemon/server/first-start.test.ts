import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { FirstStart, refusal } from '../../../../src/daemon/server/first-start.ts';
import {
  claimDataDirectory,
  recordInitialMembers,
  storedIdentity,
} from '../../../../src/daemon/server/identity.ts';
import { BootstrapState } from '../../../../src/gen/ringfs/v1/admin.ts';
import { BootstrapRefusedError } from '../../../../src/server/meta/voters/bootstrap.ts';
import { CliError } from '../../../../src/text/cli-error.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const IDENTITY = { clusterId: 'c', serverId: 's1' };
const INITIAL_MEMBERS = { s1: 'i1', s2: 'i2' };
let dir = '';
beforeEach(() => {
  dir = mkdtempSync(path.join(tmpdir(), 'ringfs-first-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

const makeMetadata = (): void => void mkdirSync(path.join(dir, 'meta', 'log'), { recursive: true });

function start(origin: 'peers' | 'join' = 'peers', meta = true): FirstStart {
  const peers = origin === 'join' ? [] : ['s2', 's1'].map((id) => ({ id, address: `${id}:1` }));
  return new FirstStart(
    { timers: new VirtualTimers(), logger: new RecordingLogger() },
    { id: 's1', clusterId: 'c', data: dir, peers, meta },
  );
}
const answerOf = (server: FirstStart) => server.answer({ id: 's2', instanceId: 'i2' });
const fails = (): Promise<void> => Promise.reject(new Error('no server must be asked'));

describe('the data directory of a server that is started', () => {
  it('empty: it is forming, as the same instance until it has been recorded', () => {
    const first = start();
    const again = start();
    for (const server of [first, again]) {
      assert.equal(server.restarts, false);
      const { state, instanceId, peers, initialMembers } = answerOf(server);
      assert.deepEqual([state, peers, initialMembers], [BootstrapState.BLANK, ['s1', 's2'], []]);
      assert.equal(instanceId, storedIdentity(dir)?.instanceId);
    }
    // The process was killed after creating its metadata and before the record.
    makeMetadata();
    assert.equal(start().restarts, false);
    again.record(INITIAL_MEMBERS);
    const { state, instanceId, initialMembers } = answerOf(again);
    assert.deepEqual([state, instanceId], [BootstrapState.MEMBER, '']);
    assert.deepEqual(
      initialMembers.map((each) => [each.id, each.instanceId]),
      Object.entries(INITIAL_MEMBERS),
    );
  });

  it('with its metadata: it does not ask other servers', async () => {
    recordInitialMembers(dir, claimDataDirectory(dir, IDENTITY), INITIAL_MEMBERS);
    makeMetadata();
    const server = start();
    assert.equal(server.restarts, true);
    assert.deepEqual(await server.initialMembers(fails), INITIAL_MEMBERS);
  });

  it('without its metadata: it does not start, but may join as a new instance', () => {
    const before = recordInitialMembers(dir, claimDataDirectory(dir, IDENTITY), INITIAL_MEMBERS);
    assert.throws(
      () => start(),
      (error) =>
        error instanceof CliError &&
        /has lost its metadata: server s1 is a member of the cluster 'c'/.test(error.message) &&
        /mount the disk of .*meta.*--rejoin/.test(error.hint ?? ''),
    );
    assert.equal(start('join').restarts, false);
    assert.notEqual(storedIdentity(dir)?.instanceId, before.instanceId);
    assert.equal(storedIdentity(dir)?.initialMembers, undefined);
  });

  it('of a block node, or with --join: it does not wait for other servers', async () => {
    const block = start('peers', false);
    assert.deepEqual(await block.initialMembers(fails), {});
    assert.equal(answerOf(block).state, BootstrapState.NO_METADATA);
    const joins = start('join');
    assert.deepEqual(await joins.initialMembers(fails), {});
    assert.deepEqual(answerOf(joins).peers, []);
  });

  it('gives advice when it is refused', () => {
    const same = refusal('s1', 'c', new BootstrapRefusedError('s2', 'h2:1', 'c'));
    assert.match(same.message, /the cluster exists already \(says s2 at h2:1\)/);
    assert.match(same.hint ?? '', /with its own data.*--rejoin/);
    const other = refusal('s1', 'c', new BootstrapRefusedError('s2', 'h2:1', 'd'));
    assert.match(other.message, /a server of the cluster 'd', not of 'c'/);
    assert.match(other.hint ?? '', /correct --peers or --cluster-id/);
  });
});
