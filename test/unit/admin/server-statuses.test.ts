import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, it } from 'node:test';
import { type ClusterCalls, ClusterClient } from '../../../src/admin/cluster-client.ts';
import { noServersError } from '../../../src/admin/no-servers.ts';
import { askPatiently, STATUS_CALLS } from '../../../src/admin/server-statuses.ts';
import { RaftStatus, ServerStatus } from '../../../src/gen/ringfs/v1/admin.ts';
import { isSlow } from '../../../src/io/grpc/connection-problem.ts';

const STATUS = ServerStatus.decode(new Uint8Array());
const SLOW = 'connected, but no answer in time';

/** A server with a number answers after so many milliseconds, and one with a text fails. */
async function asked(servers: readonly (number | string)[], timeoutMs: number) {
  const limits: number[] = [];
  const fetchStatus = async (address: string, limitMs: number): Promise<ServerStatus> => {
    const server = servers[Number(address)]!;
    limits.push(limitMs);
    if (typeof server === 'number' && server <= limitMs) return { ...STATUS, id: address };
    throw new Error(typeof server === 'number' ? SLOW : server);
  };
  const { statuses } = await askPatiently(Object.keys(servers), timeoutMs, { fetchStatus });
  return { ids: statuses.map(({ id }) => id), limits };
}

describe('the first question of a command', () => {
  it('waits for a slow server until the timeout', async () => {
    assert.deepEqual(await asked(['not reachable', 9_000], 30_000), {
      ids: ['1'],
      limits: [3_000, 3_000, 27_000],
    });
    assert.deepEqual((await asked([9_000], 5_000)).ids, []);
  });

  it('waits neither for a dead machine, nor once a server has answered', async () => {
    assert.deepEqual(await asked(['no answer in time'], 30_000), { ids: [], limits: [3_000] });
    assert.deepEqual(await asked([9_000, 10], 30_000), { ids: ['1'], limits: [3_000, 3_000] });
  });

  it('tells a process that is silent from one that does not run', async (t) => {
    const server = createServer((socket) => socket.on('error', () => undefined).resume());
    t.after(() => server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    let reason = '';
    // On a busy machine, a short call may end before it has connected.
    for (let limitMs = 50; !isSlow(reason); limitMs *= 2) {
      reason = await STATUS_CALLS.fetchStatus(address, limitMs).then(String, String);
      assert.match(reason, /no answer in time/);
    }
    assert.match(noServersError([address], ['not reachable', reason]).hint ?? '', /^the server runs/);
  });
});

it('asks only the likely leader while it leads, so that a silent follower costs no time', async () => {
  const askedFor = async (likely: string): Promise<string[]> => {
    const addresses: string[] = [];
    const fetchStatus = async (address: string): Promise<ServerStatus> => {
      addresses.push(address);
      if (address === 'silent') throw new Error(SLOW);
      return { ...STATUS, address, raft: { ...RaftStatus.decode(new Uint8Array()), role: address } };
    };
    const calls = { fetchStatus, nowMs: () => 0 } as Partial<ClusterCalls> as ClusterCalls;
    const cluster = new ClusterClient(['silent', 'leader'], 1_000, calls, { likelyLeader: () => likely });
    assert.equal((await cluster.leaderStatus()).address, 'leader');
    return addresses;
  };
  assert.deepEqual(await askedFor('leader'), ['leader']);
  for (const former of ['follower', 'silent']) {
    assert.deepEqual(await askedFor(former), [former, 'silent', 'leader']);
  }
});
