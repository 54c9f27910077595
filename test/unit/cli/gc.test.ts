import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { runGc } from '../../../src/cli/commands/gc.ts';
import {
  GarbageOfCluster,
  GarbageOfNode,
  GarbageReply,
  type GarbageRequest,
  RaftStatus,
  ServerStatus,
} from '../../../src/gen/ringfs/v1/admin.ts';
import { GrpcServer } from '../../../src/io/grpc/server.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NONE = new Uint8Array(0);

/** Starts a server that calls itself leader of `term`. Returns its address. */
async function serveLeader(
  t: TestContext,
  { term, ...status }: Partial<ServerStatus> & { readonly term: number },
  onGarbage: (request: GarbageRequest) => unknown = () => {},
  nodeAfter: () => GarbageOfNode | undefined = () => undefined,
): Promise<string> {
  const server = new GrpcServer({ logger: new RecordingLogger() });
  t.after(() => server.close());
  let address = '';
  const unexpected = (): Promise<never> => Promise.reject(new Error('not asked for'));
  server.addAdmin({
    status: async () => ({
      ...ServerStatus.decode(NONE),
      ...status,
      address,
      health: 'ok',
      raft: { ...RaftStatus.decode(NONE), role: 'leader', term },
    }),
    garbage: async (request) => {
      onGarbage(request);
      return { ...GarbageReply.decode(NONE), cluster: GarbageOfCluster.decode(NONE), node: nodeAfter() };
    },
    changeMembers: unexpected,
    upgrade: unexpected,
    readmit: unexpected,
    checkReplica: unexpected,
    dump: unexpected,
    manageBlockNodes: unexpected,
    clients: unexpected,
    sessions: unexpected,
    links: unexpected,
    revokeOwnKey: unexpected,
    invitations: unexpected,
    redeem: unexpected,
    keepVoters: unexpected,
    evict: unexpected,
    bootstrap: unexpected,
  });
  address = `127.0.0.1:${await server.listen('127.0.0.1:0')}`;
  return address;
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

  it('begins with the leader of the highest term, not with a deposed one', async (t) => {
    const asked: string[] = [];
    const deposed = await serveLeader(t, { id: 's1', term: 1 }, () => asked.push('s1'));
    const leader = await serveLeader(t, { id: 's2', term: 2 }, () => asked.push('s2'));
    await runGc([deposed, leader], { json: true });
    assert.deepEqual(asked, ['s2', 's1']);
  });
});
