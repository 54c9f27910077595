import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterClient } from '../../../src/admin/cluster-client.ts';
import { type RemoveFlags, removeServer } from '../../../src/admin/members.ts';
import { type ManageCall, NodeClient } from '../../../src/admin/node-client.ts';
import { RaftStatus, ServerStatus } from '../../../src/gen/ringfs/v1/admin.ts';
import { BlockNodeMode } from '../../../src/gen/ringfs/v1/namespace.ts';
import { cliError } from '../../support/cli/cli-errors.ts';

const { UNSPECIFIED, DRAINING, REMOVED } = BlockNodeMode;

/** The leader s1 and two other servers, of which s3 is to be removed. */
class Scene {
  readonly changes: string[] = [];
  voters = ['s1', 's2', 's3'];
  down: string[] = [];
  mode: BlockNodeMode = UNSPECIFIED;
  /** Only s3 has some blocks. A drain takes a second. */
  lastCopies = true;
  /** Until then the leader is wrong about whether s3 lives. */
  wrongUntilMs = 0;
  #nowMs = 0;
  #drainedAtMs = Number.POSITIVE_INFINITY;

  remove(flags: RemoveFlags = {}): ReturnType<typeof removeServer> {
    const client = new ClusterClient(['s1:1'], 10_000, {
      fetchStatus: async (address) => this.#status(address),
      changeMembers: async () => {
        this.changes.push('member');
        this.voters = ['s1', 's2'];
        return { result: { $case: 'done', value: { index: 1 } } };
      },
      nowMs: () => this.#nowMs,
      sleep: async (ms) => {
        this.#nowMs += ms;
      },
    });
    return removeServer(client, new NodeClient(client, this.#manage), 's3', { json: true, ...flags });
  }

  #status(address: string): ServerStatus {
    const id = address.slice(0, 2);
    if (this.down.includes(id)) throw new Error('refused');
    const { voters } = this;
    const peers = voters.map((peer) => ({
      id: peer,
      matchIndex: 0,
      state: '',
      recentlyActive: !this.down.includes(peer),
    }));
    const raft = { ...RaftStatus.decode(new Uint8Array(0)), role: 'leader', voters, peers };
    return { ...ServerStatus.decode(new Uint8Array(0)), id, address, roles: ['meta', 'block'], raft };
  }

  readonly #manage: ManageCall = async (_, change) => {
    const done = this.#nowMs >= this.#drainedAtMs;
    if (change?.mode === REMOVED && this.lastCopies && !done && !change.force) {
      return {
        result: { $case: 'refused', value: { reason: '7 blocks would be lost', hint: 'lose them: --force' } },
      };
    }
    if (change?.mode === DRAINING) this.#drainedAtMs = this.#nowMs + 1_000;
    if (change !== undefined) this.changes.push(change.mode === DRAINING ? 'drain' : 'node');
    this.mode = change?.mode ?? this.mode;
    const alive = this.down.includes('s3') === this.#nowMs < this.wrongUntilMs;
    const info = { id: 's3', address: 's3:1', capacityBytes: 1, usedBytes: 0, virtualNodes: 1 };
    const nodes = [{ info, alive, mode: this.mode, drain: { blocksLeft: 0, bytesLeft: 0, done } }];
    return { result: { $case: 'nodes', value: { nodes, replicas: 0, cost: undefined } } };
  };
}

describe('the removal of a server that holds blocks', () => {
  it('changes nothing in a dry run', async () => {
    const scene = new Scene();
    assert.match((await scene.remove({ dryRun: true })).line, /^would remove s3 .* hand over its blocks/);
    assert.deepEqual(scene.changes, []);
  });

  it('drains it before it says to stop it, also while a new leader takes it for dead', async () => {
    const scene = Object.assign(new Scene(), { wrongUntilMs: 1_000 });
    assert.match((await scene.remove()).line, /also as a block node; stop its process/);
    assert.deepEqual(scene.changes, ['drain', 'node', 'member']);
  });

  it('removes a lost server as a block node too, also right after its loss', async () => {
    const scene = Object.assign(new Scene(), { down: ['s3'], lastCopies: false, wrongUntilMs: 3_000 });
    await scene.remove();
    assert.deepEqual(scene.changes, ['node', 'member']);
  });

  it('changes nothing if a server that is down has the last copies, even with --force', async () => {
    const scene = Object.assign(new Scene(), { down: ['s3'] });
    const refusal = /s3 was not removed.*7 blocks would be lost\nlose them: ringfs node remove s3 --force/;
    await assert.rejects(scene.remove({ force: true }), cliError(refusal));
    assert.deepEqual(scene.changes, []);
  });

  it('does not begin to drain if the vote is needed', async () => {
    const scene = Object.assign(new Scene(), { down: ['s2'] });
    await assert.rejects(scene.remove(), cliError(/no majority/));
    assert.deepEqual(scene.changes, []);
  });

  it('leaves the blocks with --keep-blocks, and says to keep it running', async () => {
    const scene = new Scene();
    assert.match((await scene.remove({ keepBlocks: true })).line, /still a block node: keep it running/);
    assert.deepEqual(scene.changes, ['member']);
  });
});
