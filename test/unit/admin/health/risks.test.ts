import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { faultsOf, metadataFaults } from '../../../../src/admin/health/faults.ts';
import { lineOf } from '../../../../src/admin/health/finding.ts';
import { noticesOf } from '../../../../src/admin/health/notices.ts';
import { lackingCopies, withTrueShares } from '../../../../src/admin/health/ring-state.ts';
import { mayFailOf, risksOf, type Seen } from '../../../../src/admin/health/risks.ts';
import {
  type RegisteredNode,
  reportOf,
  type ServerReport,
} from '../../../../src/admin/health/server-report.ts';
import {
  type RaftPeerProgress,
  RaftStatus,
  type ServerChoices,
  ServerStatus,
} from '../../../../src/gen/ringfs/v1/admin.ts';
import { NodeInfo, RepairProgress } from '../../../../src/gen/ringfs/v1/block.ts';
import { DiskUse, HealthFinding } from '../../../../src/gen/ringfs/v1/health.ts';
import { DOWN } from '../../../support/cli/reports.ts';

const NONE = new Uint8Array(0);

interface Layout {
  /** Servers s1, s2 and so on with the role meta. s1 leads. */
  readonly voters: number;
  /** Default: the voters. */
  readonly nodes?: readonly string[];
  readonly replicas?: number;
  readonly choices?: Partial<ServerChoices>;
  readonly down?: readonly string[];
  readonly s2?: Partial<RaftPeerProgress>;
  readonly block?: Partial<NodeInfo>;
  readonly registered?: (id: string) => Partial<RegisteredNode>;
  readonly removed?: boolean;
}

function seen(layout: Layout): Seen {
  const voters = Array.from({ length: layout.voters }, (_, i) => `s${i + 1}`);
  const { nodes = voters, replicas = 3, down = [] } = layout;
  const progress = { matchIndex: 99, state: 'replicate', recentlyActive: true, lagMs: 200 };
  const peers = voters.slice(1).map((id) => ({ id, ...progress, ...(id === 's2' && layout.s2) }));
  const raft = { ...RaftStatus.decode(NONE), commitIndex: 100, voters };
  const report = (id: string): ServerReport =>
    reportOf({
      ...{
        ...ServerStatus.decode(NONE),
        id,
        health: 'ok',
        choices: { peers: voters.length, ...layout.choices },
      },
      raft: voters.includes(id) ? { ...raft, peers: id === 's1' ? peers : [] } : undefined,
      block: nodes.includes(id) ? { ...NodeInfo.decode(NONE), joined: true, ...layout.block } : undefined,
    });
  const servers = [...new Set([...voters, ...nodes])].map((id) =>
    down.includes(id) ? { ...DOWN, id } : report(id),
  );
  const row = (id: string): RegisteredNode => ({
    ...{ id, address: '', domain: null, mode: 'active', alive: true, absentPositions: [] },
    ...layout.registered?.(id),
  });
  const removed = layout.removed === true ? [{ ...row('old'), mode: 'removed' as const }] : [];
  return { servers, leader: servers[0]!, registry: { replicas, nodes: [...nodes.map(row), ...removed] } };
}

describe('the risks of a cluster', () => {
  const sound: readonly (readonly [string, Layout, number])[] = [
    ['three servers', { voters: 3 }, 1],
    ['five servers', { voters: 5 }, 2],
    ['one server', { voters: 1, choices: { replicas: 3 } }, 0],
    ['one server that has replaced another', { voters: 1, removed: true, choices: { peers: 0 } }, 0],
    ['two servers from the start', { voters: 2 }, 0],
    ['one copy', { voters: 3, replicas: 1 }, 1],
    ['one metadata server and three block nodes', { voters: 1, nodes: ['b1', 'b2', 'b3'] }, 0],
  ];
  for (const [name, layout, mayFail] of sound) {
    it(`are none with ${name}`, () => {
      assert.deepEqual([risksOf(seen(layout)), mayFailOf(seen(layout))], [[], mayFail]);
    });
  }

  it('include a node that has just started, unless all have', () => {
    const all = seen({
      voters: 3,
      block: { blocks: 1, repair: { ...RepairProgress.decode(NONE), justStarted: true } },
    });
    assert.deepEqual(risksOf(all), []);
    const servers = all.servers.map((server) =>
      server.id === 's3' ? server : { ...server, uptimeMs: 60_000 },
    );
    assert.match(
      risksOf({ ...all, servers })
        .map(lineOf)
        .join(),
      /under way at s3;/,
    );
  });

  it('advise waiting for a server that is starting, and not its removal', () => {
    const all = seen({ voters: 3, down: ['s3'], block: { blocks: 7 } });
    const servers = all.servers.map((server) =>
      server.id === 's3' ? { ...server, health: 'starting' as const } : server,
    );
    const lines = risksOf({ ...all, servers })
      .map(lineOf)
      .join('\n');
    assert.match(
      lines,
      /s3 are out of reach.*wait for the end of its start\n7 blocks lack.*wait for the servers/,
    );
  });

  const repair = { ...RepairProgress.decode(NONE), unsettled: true };
  const weak: readonly (readonly [Layout, RegExp, number])[] = [
    [{ voters: 3, s2: { lagMs: 4_000 } }, /s2 is 1 entry behind.*\none more failure/, 0],
    [{ voters: 5, s2: { lagMs: 4_000, recentlyActive: false } }, /^s2 does not answer the leader[^\n]*$/, 1],
    [{ voters: 3, s2: { state: 'snapshot' } }, /s2 is receiving a snapshot/, 0],
    [{ voters: 3, down: ['s3'] }, /one more failure.*\nthe copies on block node s3 are out of reach/, 0],
    [
      { voters: 2, choices: { peers: 3 }, removed: true },
      /either stops all writes.*\n2 block nodes for 3/,
      0,
    ],
    [{ voters: 2, choices: { replicas: 3 } }, /^2 block nodes for 3 copies/, 0],
    [{ voters: 3, nodes: [] }, /0 block nodes/, 1],
    [{ voters: 3, registered: (id) => (id === 's3' ? { mode: 'draining' } : {}) }, /2 block nodes/, 1],
    [{ voters: 3, registered: (id) => ({ domain: id === 's3' ? 'b' : 'a' }) }, /2 failure domains/, 1],
    [{ voters: 3, block: { joined: false } }, /s1 has not joined/, 1],
    [{ voters: 3, block: { underReplicated: 2 } }, /6 blocks lack a copy/, 1],
    [{ voters: 3, down: ['s3'], block: { blocks: 7 } }, /\n7 blocks lack a copy.*too few are left/, 0],
    [{ voters: 3, block: { repair } }, /repair is under way at s1, s2, s3/, 1],
  ];
  for (const [layout, expected, mayFail] of weak) {
    it(`include ${expected.source}`, () => {
      assert.match(risksOf(seen(layout)).map(lineOf).join('\n'), expected);
      assert.equal(mayFailOf(seen(layout)), mayFail);
    });
  }
});

describe('the ring as a whole', () => {
  it('counts the blocks that lack a copy, or says that there may be more', () => {
    const block = { blocks: 7, replicas: 3 };
    const dead = { down: ['s3'], block, registered: (id: string) => ({ alive: id !== 's3' }) };
    const repair = { ...RepairProgress.decode(NONE), unsettled: true };
    const cases: readonly (readonly [Layout, [number, boolean, boolean]])[] = [
      [{ voters: 3, block }, [0, false, true]],
      [{ voters: 2, block }, [0, false, true]],
      [{ voters: 3, down: ['s3'], block }, [7, true, true]],
      [{ voters: 3, nodes: ['s3'], ...dead }, [0, true, false]],
      [{ voters: 3, nodes: ['s1', 's2'], replicas: 2, down: ['s3'], block }, [0, false, true]],
      [{ voters: 5, down: ['s3'], block }, [0, false, false]],
      [{ voters: 5, ...dead, block: { repair, underReplicated: 1 } }, [4, false, false]],
      [{ voters: 4, down: ['s3', 's4'], block }, [7, true, false]],
      [{ voters: 5, ...dead }, [0, false, true]],
    ];
    for (const [layout, [blocks, all, complete]] of cases) {
      const { servers, registry } = seen(layout);
      assert.deepEqual(lackingCopies(servers, registry), { blocks, all, complete }, JSON.stringify(layout));
    }
    const { servers } = seen({ voters: 3, down: ['s2', 's3'], block });
    assert.deepEqual(lackingCopies(servers, undefined), { blocks: 7, all: true, complete: true });
  });

  it('is shared by the nodes that are up, whatever each of them believes', () => {
    const { servers } = seen({ voters: 3, down: ['s3'], block: { ringShare: 0.1 } });
    const places = [['4', '8'], ['c']];
    const placed = servers.map((server, i) => ({
      ...server,
      ring: server.ring && { ...server.ring, positions: places[i]!.map((digit) => digit.padEnd(64, '0')) },
    }));
    const shares = (some: ServerReport[]) => withTrueShares(some).map(({ ring }) => ring?.share);
    assert.deepEqual(shares(placed), [0.75, 0.25, undefined]);
    assert.deepEqual(shares(placed.slice(1)), [1, undefined]);
  });
});

describe('the notices of a cluster', () => {
  const [s1, s2] = seen({ voters: 2 }).servers as [ServerReport, ServerReport];
  const told = (...servers: ServerReport[]): string => noticesOf(servers).map(lineOf).join('\n');
  const graceMs = 14 * 86_400_000;

  it('say what a full node means for the grace period', () => {
    assert.equal(told({ ...s1, grace: { graceMs: 120_000, chosen: false, nearlyFull: [] } }, s2), '');
    const chosen = { graceMs, chosen: true, nearlyFull: ['s2'] };
    assert.match(
      told({ ...s1, grace: chosen }),
      /short at s2, and deleted data is kept for 14 days.*gc --now/,
    );
    assert.match(told({ ...s1, grace: { ...chosen, graceMs: 10_000, chosen: false } }), /for 10 s only/);
  });

  it('name servers whose grace periods differ', () => {
    assert.match(told({ ...s1, choices: { peers: 2, gcGraceMs: graceMs } }, s2), /s1 14 days, s2 none/);
  });
});

describe('the risks beside a fault', () => {
  const SILENT = { recentlyActive: false, lagMs: 9_000 };
  const found = (changes: Partial<HealthFinding>): HealthFinding => ({
    ...HealthFinding.decode(NONE),
    ...changes,
  });
  const lines = (each: Seen): string[] => risksOf(each).map(lineOf);
  const WEAK = 'one more failure of a metadata server stops all writes; stop no other server meanwhile';

  it('blame no follower that a faulty leader does not hear', () => {
    const all = seen({ voters: 3, s2: SILENT });
    assert.match(lines(all)[0]!, /^s2 does not answer the leader/);
    const findings = [found({ server: 's1', part: 'network', kind: 'full-frames' })];
    const leader = { ...all.leader, findings: { findings, seenByClients: [] } };
    assert.deepEqual(lines({ ...all, leader, faults: faultsOf(findings) }), [WEAK]);
  });

  it('do not advise to replace a server that repairs itself, and remember the repair for a day', () => {
    const all = seen({ voters: 3, s2: SILENT });
    const s2 = (state: string, ageMs: number): ServerReport => ({
      ...{ ...all.servers[1]!, health: 'degraded', raft: null },
      metadataRepair: { state, ageMs, cause: 'a table is missing' },
    });
    const servers = [all.servers[0]!, s2('waiting', 0), all.servers[2]!];
    assert.deepEqual(lines({ ...all, servers, faults: servers.flatMap(metadataFaults) }), [WEAK]);
    assert.match(
      noticesOf([s2('done', 7_200_000)])[0]!.what,
      /^s2 fetched .* 2 hours ago: a table is missing$/,
    );
    assert.deepEqual([noticesOf([s2('done', 90_000_000)]), metadataFaults(s2('done', 0))], [[], []]);
  });

  it('do not advise to start a node whose disk has failed', () => {
    const all = seen({ voters: 3, nodes: ['s1', 's2', 's3', 's4'], block: { underReplicated: 1 } });
    const servers = all.servers.map((each) =>
      each.id === 's4' ? { ...each, ring: { ...each.ring!, joined: false } } : each,
    );
    const faults = faultsOf([found({ server: 's4', part: 'disk', kind: 'failed', disk: DiskUse.BLOCKS })]);
    assert.deepEqual(lines({ ...all, servers, faults }), ['4 blocks lack a copy; wait for the repair']);
  });

  it('do not advise to wait for the repair while nodes are full', () => {
    const all = seen({ voters: 3, block: { underReplicated: 1, readOnly: true } });
    assert.match(lines(all).join(), /lack a copy; free space, or add a block node/);
  });
});
