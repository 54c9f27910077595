import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { runGc } from '../../../src/cli/commands/gc.ts';
import {
  GarbageOfCluster,
  GarbageReply,
  RaftStatus,
  ServerStatus,
} from '../../../src/gen/ringfs/v1/admin.ts';
import { GrpcServer } from '../../../src/io/grpc/server.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const NONE = new Uint8Array(0);

describe('ringfs gc', () => {
  it('names the servers that it has left out because they are down', async (t) => {
    const logger = new RecordingLogger();
    const [server, stopped] = [new GrpcServer({ logger }), new GrpcServer({ logger })];
    t.after(() => server.close());
    let [address, silent] = ['', ''];
    const unexpected = (): Promise<never> => Promise.reject(new Error('not asked for'));
    server.addAdmin({
      status: async () => ({
        ...ServerStatus.decode(NONE),
        id: 's1',
        address,
        health: 'ok',
        raft: { ...RaftStatus.decode(NONE), role: 'leader' },
        metaMembers: [{ id: 's2', address: silent }],
      }),
      garbage: async () => ({ ...GarbageReply.decode(NONE), cluster: GarbageOfCluster.decode(NONE) }),
      changeMembers: unexpected,
      upgrade: unexpected,
      dump: unexpected,
      manageBlockNodes: unexpected,
      clients: unexpected,
      sessions: unexpected,
      bootstrap: unexpected,
    });
    address = `127.0.0.1:${await server.listen('127.0.0.1:0')}`;
    silent = `127.0.0.1:${await stopped.listen('127.0.0.1:0')}`;
    stopped.close();
    const write = t.mock.method(process.stderr, 'write', () => true);
    await runGc([address], { json: true });
    assert.match(write.mock.calls.map((call) => call.arguments[0]).join(), /left out.*s2/);
  });
});
