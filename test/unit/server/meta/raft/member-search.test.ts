import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { ServerId } from '../../../../../src/base/ids.ts';
import type { RaftTransport } from '../../../../../src/ports/raft-transport.ts';
import {
  hasOriginalAt,
  MemberSearch,
  type Sighting,
} from '../../../../../src/server/meta/raft/member-search.ts';
import { Members } from '../../../../../src/server/meta/raft/members.ts';
import { VirtualTimers } from '../../../../support/clock/virtual-timers.ts';
import { RecordingLogger } from '../../../../support/output/recording-logger.ts';
import { confState } from '../../../../support/raft/raft-cluster.ts';

const IDS = ['s1', 's2', 's3'];
const OWN = { identity: 'one', epoch: '' };
const OPTIONS = { id: 's3', advertise: 'new3:1', clusterId: 'c', contacts: ['new1:1'] };
const STRANGERS: Partial<Sighting>[] = [
  { clusterId: 'other' },
  { cluster: { ...OWN, identity: 'two' } },
  { cluster: { ...OWN, epoch: 'recovered' } },
  { cluster: undefined },
];

function server(id: string, address: string, more: Partial<Sighting> = {}): Sighting {
  return { id, address, clusterId: 'c', cluster: OWN, metaMembers: [], ...more };
}

const askingOf = (servers: readonly Sighting[]) => ({
  ask: async (at: string) =>
    servers.find(({ address }) => address === at) ?? Promise.reject(new Error('down')),
  lineage: async () => OWN,
});

/** The addresses to which the moved server s3 sends after a search. Each address takes a stream. */
async function routesAmong(...servers: Sighting[]): Promise<string[]> {
  const peers = new Map<string, string>();
  const transport: RaftTransport = {
    send: () => undefined,
    setPeer: (peer, address) => void peers.set(peer, address),
    removePeer: (peer) => void peers.delete(peer),
    isConnected: () => true,
    probe: () => undefined,
    greet: () => undefined,
    sendSnapshot: async () => undefined,
    close: async () => undefined,
  };
  const members = new Members(transport, { id: 's3' as ServerId, address: OPTIONS.advertise, members: [] });
  members.update({ ...confState(IDS), addresses: IDS.map((id) => ({ id, address: `old${id[1]}:1` })) });
  const parts = { timers: new VirtualTimers(), logger: new RecordingLogger(), members: () => members };
  const search = new MemberSearch(
    { ...parts, ...askingOf(servers), signal: new AbortController().signal },
    OPTIONS,
  );
  await search.runNow();
  await search.stop();
  members.tick();
  return [peers.get('s1')!, peers.get('s2')!];
}

describe('the search for moved members', () => {
  const s1 = server('s1', 'new1:1', { metaMembers: [{ id: 's2', address: 'new2:1' }] });
  const s2 = server('s2', 'new2:1');

  it('finds the server of --join, and the members that it knows', async () => {
    assert.deepEqual(await routesAmong(s1, s2), ['new1:1', 'new2:1']);
  });

  it('leaves an old address that another cluster has taken', async () => {
    for (const other of STRANGERS) {
      assert.deepEqual(await routesAmong(s1, s2, server('s2', 'old2:1', other)), ['new1:1', 'new2:1']);
    }
  });

  it('follows no server of another cluster or incarnation', async () => {
    for (const other of STRANGERS) {
      assert.deepEqual(await routesAmong({ ...s1, ...other }, s2), ['old1:1', 'old2:1']);
    }
  });

  it('uses nothing while a member answers twice', async () => {
    assert.deepEqual(await routesAmong(s1, s2, server('s2', 'old2:1')), ['old1:1', 'old2:1']);
  });
});

it('a moved server is a clone only if its namesake of the same cluster has the former address', async () => {
  const isClone = (seen: Sighting): Promise<boolean> =>
    hasOriginalAt('old3:1', { ...askingOf([]), ask: async () => seen }, OPTIONS);
  assert.ok(await isClone(server('s3', 'old3:1')));
  const others = STRANGERS.map((other) => server('s3', 'old3:1', other));
  for (const seen of [server('s3', 'new3:1'), server('s2', 'old3:1'), ...others]) {
    assert.ok(!(await isClone(seen)));
  }
  assert.ok(!(await hasOriginalAt('old3:1', askingOf([]), OPTIONS)));
});
