import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { runGc } from '../../../src/cli/commands/gc.ts';
import {
  GarbageOfCluster,
  GarbageOfNode,
  type GarbageReply,
  type GarbageRequest,
  type ServerStatus,
} from '../../../src/gen/ringfs/v1/admin.ts';
import { GrpcServer } from '../../../src/io/grpc/server.ts';
import { serveAsLeader } from '../../support/cli/serve-leader.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NONE = new Uint8Array(0);

/** Starts a server that calls itself leader of `term`. Returns its address. */
async function serveLeader(
  t: TestContext,
  status: Partial<ServerStatus> & { readonly term: number },
  onGarbage: (request: GarbageRequest) => unknown = () => {},
  nodeAfter: () => GarbageOfNode | undefined = () => undefined,
): Promise<string> {
  return await serveAsLeader(t, status, {
    garbage: async (request) => {
      onGarbage(request);
      return { cluster: GarbageOfCluster.decode(NONE), node: nodeAfter() };
    },
  });
}

describe('ringfs gc', () => {
  it('names the servers that it has left out because they are down', async (t) => {
    const stopped = new GrpcServer({ logger: new RecordingLogger() });
    const silent = `127.0.0.1:${await stopped.listen('127.0.0.1:0')}`;
    const address = await serveLeader(t, { id: 's1', term: 1, metaMembers: [{ id: 's2', address: silent }] });
    stopped.close();
    const write = t.mock.method(process.stderr, 'write', () => true);
    await runGc([address], { json: true });
    assert.match(write.mock.calls.map((call) => call.arguments[0]).join(), /left out.*s2/);
  });

  it('waits in further calls for a node that still frees space, and deletes history only once', async (t) => {
    const calls: unknown[][] = [];
    const address = await serveLeader(
      t,
      { id: 's1', term: 1 },
      ({ resumes, historyMs }) => calls.push([resumes, historyMs]),
      () => ({ ...GarbageOfNode.decode(NONE), id: 's1', unfinished: calls.length < 3 }),
    );
    const write = t.mock.method(process.stderr, 'write', () => true);
    await runGc([address], { json: true, history: 0 });
    assert.deepEqual(calls, [
      [undefined, 0],
      [true, undefined],
      [true, undefined],
    ]);
    assert.match(write.mock.calls.map((call) => call.arguments[0]).join(), /being freed on s1/);
  });

  it('waits in further calls for the leader, and fails if that gives up in its term', async (t) => {
    const unfinished = { name: 'gc', doneBytes: 1, totalBytes: 2, slowed: false };
    const replies: GarbageReply[] = [
      { unfinished },
      { cluster: GarbageOfCluster.decode(NONE) },
      { unfinished },
      {},
    ];
    const calls: unknown[][] = [];
    const garbage = async ({ resumesLeader, historyMs }: GarbageRequest): Promise<GarbageReply> =>
      replies[calls.push([resumesLeader, historyMs]) - 1]!;
    const address = await serveAsLeader(t, { id: 's1', term: 1 }, { garbage });
    await runGc([address], { json: true, history: 0 });
    assert.deepEqual(calls, [
      [undefined, 0],
      [true, 0],
    ]);
    await assert.rejects(runGc([address], { json: true }), /the leader has changed/);
  });

  for (const [how, end] of [
    ['steps down', async (): Promise<GarbageReply> => ({})],
    ['fails', (): Promise<GarbageReply> => Promise.reject(new Error('the server is stopping'))],
  ] as const) {
    it(`goes on with the new leader if the first one ${how}`, async (t) => {
      const unfinished = { name: 'gc', doneBytes: 1, totalBytes: 2, slowed: false };
      let leader = 's1';
      const histories: unknown[] = [];
      const first = async ({ resumesLeader }: GarbageRequest): Promise<GarbageReply> => {
        if (leader !== 's1') return {};
        if (resumesLeader !== true) return { unfinished };
        leader = 's2';
        return await end();
      };
      const second = async ({ historyMs }: GarbageRequest): Promise<GarbageReply> => {
        histories.push(historyMs);
        return { cluster: GarbageOfCluster.decode(NONE) };
      };
      const addresses = [
        await serveAsLeader(t, { id: 's1', term: 1 }, { garbage: first }, () => leader === 's1'),
        await serveAsLeader(t, { id: 's2', term: 2 }, { garbage: second }, () => leader === 's2'),
      ];
      await runGc(addresses, { json: true, history: 0 });
      assert.deepEqual(histories, [0]);
    });
  }

  it('begins with the leader of the highest term, not with a deposed one', async (t) => {
    const asked: string[] = [];
    const deposed = await serveLeader(t, { id: 's1', term: 1 }, () => asked.push('s1'));
    const leader = await serveLeader(t, { id: 's2', term: 2 }, () => asked.push('s2'));
    await runGc([deposed, leader], { json: true });
    assert.deepEqual(asked, ['s2', 's1']);
  });
});
