import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { LOG_INDEX_MAX, VIRTUAL_NODES_MAX } from '../../../../src/base/limits.ts';
import { changeMembersRequest } from '../../../../src/core/rules/admin.ts';
import { blockRequest } from '../../../../src/core/rules/block.ts';
import { commit } from '../../../../src/core/rules/commit.ts';
import {
  COSTLY_OPS_PER_COMMIT_MAX,
  EXTENTS_PER_COMMIT_MAX,
  PRECONDITIONS_PER_COMMIT_MAX,
  SEQUENCE_MAX,
} from '../../../../src/core/rules/limits.ts';
import { metaRequest } from '../../../../src/core/rules/meta.ts';
import { raftEnvelope, raftMessage } from '../../../../src/core/rules/raft.ts';
import { check, type Fault, textOf } from '../../../../src/core/rules/rule.ts';
import type { BlockNodeInfo, Commit, Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { RaftMessageType } from '../../../../src/gen/ringfs/v1/raft.ts';
import * as ops from '../../../support/namespace/namespace-ops.ts';
import { message } from '../../../support/raft/raft-cluster.ts';

const said = (fault: Fault | undefined): string => (fault === undefined ? '' : textOf(fault));

describe('the rules of a commit', () => {
  const value = (more: Partial<Commit> = {}): Commit => ({
    session: 5,
    sequence: 1,
    ackedBelow: 1,
    time: { sec: 1, nsec: 0 },
    preconditions: [],
    ops: [ops.mkfile(1, 'a')],
    ...more,
  });
  const times = (count: number, op: Op): Op[] => Array.from({ length: count }, () => op);
  const extents = (count: number) => Array.from({ length: count }, (_, i) => ops.inline(i, 'x'));
  const full = COSTLY_OPS_PER_COMMIT_MAX;

  it('accept every valid commit of a client', () => {
    assert.equal(said(commit(value())), '');
    assert.equal(said(commit(value({ sequence: SEQUENCE_MAX, ackedBelow: SEQUENCE_MAX }))), '');
    assert.equal(said(commit(value({ ops: times(full, ops.copyRange(2, 0, 3, 0, 1)) }))), '');
  });

  const refused: readonly [string, Partial<Commit>, RegExp][] = [
    ['a sequence number without a successor', { sequence: Number.MAX_SAFE_INTEGER }, /^sequence is/],
    ['acknowledgements far in the future', { ackedBelow: Number.MAX_SAFE_INTEGER }, /^ackedBelow is/],
    ['no time', { time: undefined }, /^time is missing/],
    ['an empty op', { ops: [{ body: undefined }] }, /^ops\[0\]\.body is missing/],
    ['many copies', { ops: times(full + 1, ops.copyRange(2, 0, 3, 0, 1)) }, /kind copyRange/],
    ['many renames', { ops: times(full + 1, ops.rename(1, 'a', 2, 'b')) }, /kind rename/],
    ['many holes', { ops: times(full + 1, ops.punch(2, 0, 2 ** 50)) }, /kind fallocate/],
    ['many sizes', { ops: times(full + 1, ops.truncate(2, 0)) }, /kind setAttr/],
    [
      'too many extents in all ops together',
      { ops: times(3, ops.write(2, extents(EXTENTS_PER_COMMIT_MAX / 2))) },
      /extents, more than/,
    ],
    [
      'many preconditions',
      {
        preconditions: Array.from({ length: PRECONDITIONS_PER_COMMIT_MAX + 1 }, () => ({
          body: { $case: 'inode', value: { ino: 1, version: 1 } },
        })),
      },
      /^preconditions has/,
    ],
  ];
  for (const [what, more, problem] of refused) {
    it(`refuse ${what}`, () => assert.match(said(commit(value(more))), problem));
  }
});

describe('the rules of requests', () => {
  const node = (more: Partial<BlockNodeInfo>): Fault | undefined =>
    metaRequest({
      $case: 'blockNodeReport',
      value: {
        node: { id: 'b1', address: 'h:1', capacityBytes: 1, usedBytes: 0, virtualNodes: 32, ...more },
      },
    });

  it('name the invalid field', () => {
    assert.equal(said(node({})), '');
    assert.equal(
      said(node({ virtualNodes: 2 ** 32 - 1 })),
      `blockNodeReport.node.virtualNodes is 4294967295, not a number from 1 to ${VIRTUAL_NODES_MAX}`,
    );
    assert.match(said(node({ address: 'dns://a/x' })), /node.address is not an address/);
    assert.throws(
      () => check(metaRequest, { $case: 'lookup', value: { parent: 1, name: new Uint8Array(2 ** 20) } }),
      {
        code: 'EINVAL',
        message: /lookup.name has 1048576 bytes/,
      },
    );
  });

  it('refuse a server with an unreachable address', () => {
    const add = (address: string): string =>
      said(changeMembersRequest({ change: { $case: 'add', value: { id: 's9', address, learner: false } } }));
    for (const good of ['h:1', '10.0.0.1:7400', '[::1]:7400', 'a-b.c_d.example:65535']) {
      assert.equal(add(good), '');
    }
    for (const bad of ['', '\n', 'dns://a/x', 'h', 'h:0', 'h:65536', 'a b:1', 'unix:/x:1', '/x:1']) {
      assert.match(add(bad), /^change.add.address is not/, bad);
    }
  });

  it('limit requests to a block node', () => {
    const blockId = new Uint8Array(32);
    assert.equal(said(blockRequest({ $case: 'get', value: { blockId } })), '');
    assert.match(
      said(blockRequest({ $case: 'get', value: { blockId: blockId.slice(1) } })),
      /get.blockId has 31/,
    );
    const ids = Array.from({ length: 10_000 }, () => blockId);
    assert.match(said(blockRequest({ $case: 'has', value: { blockIds: ids } })), /has.blockIds has 10000/);
  });

  it('accept the messages of replicas', () => {
    const envelope = { clusterId: 'c', messages: [], from: 's1', fromAddress: 's1:1' };
    assert.equal(said(raftEnvelope(envelope)), '');
    assert.match(said(raftEnvelope({ ...envelope, fromAddress: '\n' })), /fromAddress/);
    assert.equal(said(raftMessage(message(RaftMessageType.HEARTBEAT, 's1', 's2', 7))), '');
    assert.match(
      said(raftMessage(message(RaftMessageType.HEARTBEAT, 's1', 's2', LOG_INDEX_MAX + 1))),
      /^term/,
    );
    assert.match(said(raftMessage(message(99 as never, 's1', 's2', 1))), /^type/);
  });
});
