import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ReplicaStoppedError } from '../../../../src/server/meta/raft/errors.ts';
import { requestFailure } from '../../../../src/server/meta/streams/request-failure.ts';
import { MemoryReplica } from '../../../support/meta/memory-replica.ts';
import { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';

it('a server that is starting or stopping redirects clients without a line in its log', () => {
  const replica = new MemoryReplica('s1', new NamespaceMachine());
  const { reply, level } = requestFailure(new ReplicaStoppedError(), replica);
  assert.deepEqual([reply.$case, level], ['notLeader', 'debug']);
  assert.equal(requestFailure(new Error('a fault'), replica).level, 'error');
});
