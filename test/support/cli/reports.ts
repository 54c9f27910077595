import type { ClusterReport, ServerReport } from '../../../src/admin/health/cluster-report.ts';
import { RaftStatus } from '../../../src/gen/ringfs/v1/admin.ts';

/** Reports of clusters as `ringfs status` makes them. */

const RAFT = RaftStatus.decode(new Uint8Array(0));

export function server(id: string, changes: Partial<ServerReport> = {}): ServerReport {
  const raft = { ...RAFT, role: 'follower', term: 4, lastIndex: 10 };
  const base = {
    id,
    pid: 1,
    address: `${id}:1`,
    roles: ['meta'],
    health: 'ok',
    detail: '',
    version: '1.0.0',
  };
  return { ...base, uptimeMs: 1_000, rssBytes: 2 ** 20, requests: [], raft, ring: null, ...changes };
}

export const commits = (count: number, totalMs: number) => [{ role: 'meta', kind: 'commit', count, totalMs }];

export const leading = (requests = commits(0, 0), uptimeMs = 1_000): ServerReport =>
  server('s1', {
    requests,
    uptimeMs,
    raft: {
      ...RAFT,
      role: 'leader',
      term: 4,
      lastIndex: 10,
      peers: [{ id: 's2', matchIndex: 7, state: 'replicate', recentlyActive: true }],
    },
  });
export const DOWN: ServerReport = {
  id: 's2',
  pid: null,
  address: 's2:1',
  roles: [],
  health: 'down',
  detail: 'refused',
  raft: null,
  ring: null,
};
export const report = (...servers: ServerReport[]): ClusterReport => ({
  health: 'ok',
  leader: servers.find(({ raft }) => raft?.role === 'leader')?.id ?? null,
  servers,
  risks: [],
  faults: [],
  mayFail: 0,
  lackingCopies: { blocks: 0, all: false, complete: true },
  registry: null,
  unusedAddresses: [],
});
