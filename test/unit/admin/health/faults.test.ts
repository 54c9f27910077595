import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { clusterFindings } from '../../../../src/admin/health/cluster-findings.ts';
import { eventsBetween } from '../../../../src/admin/health/events.ts';
import { faultFinding, faultsOf, frameRisks, withFaults } from '../../../../src/admin/health/faults.ts';
import { lineOf } from '../../../../src/admin/health/finding.ts';
import {
  DiskUse,
  type HealthFinding,
  PeerHealth,
  ServerHealth,
} from '../../../../src/gen/ringfs/v1/health.ts';
import { report, server } from '../../../support/cli/reports.ts';

const NONE = new Uint8Array(0);
const HUNG = { server: 's1', part: 'disk', kind: 'hung', detail: '/data: 9 s', ageMs: 7_000, relapses: 0 };
const FINDINGS: HealthFinding[] = [
  { ...HUNG, disk: DiskUse.METADATA, actions: ['handed-over'] },
  { ...HUNG, disk: DiskUse.BLOCKS, actions: ['left-ring'] },
];

describe('the words for a fault', () => {
  it('name a disk with two uses once, with all that the cluster has done', () => {
    assert.deepEqual(faultsOf(FINDINGS).map(faultFinding).map(lineOf), [
      'the disk of s1 hangs (found 7 s ago: /data: 9 s); it has handed over the lead; ' +
        'it has left the ring, and returns when the disk works; check that disk, and replace it if the fault lasts',
    ]);
  });

  it('make only the row of the guilty server degraded, and keep its own words', () => {
    const faults = faultsOf(FINDINGS.slice(1));
    const rows = [server('s1'), server('s2'), server('s1', { health: 'degraded', detail: 'own' })];
    assert.deepEqual(
      rows.map((row) => withFaults(row, faults)).map(({ health, detail }) => `${health} ${detail}`),
      ['degraded its disk for blocks hangs', 'ok ', 'degraded own'],
    );
  });

  it('come once in the findings of doctor', () => {
    const faults = faultsOf(FINDINGS);
    const all = { ...report(withFaults(server('s1'), faults)), faults, risks: faults.map(faultFinding) };
    assert.deepEqual(
      clusterFindings(all, '1.0.0').filter(({ what }) => what.includes('s1')),
      all.risks,
    );
  });

  it('show what a later release names, and no control characters', () => {
    const [fault] = faultsOf([{ ...HUNG, part: 'fan', kind: 'loud', detail: '\x1b[2J', actions: ['oiled'] }]);
    const { what } = faultFinding(fault!);
    assert.match(what, /^the fan of s1 is loud .*; oiled$/);
    assert.ok(!what.includes('\x1b'));
  });

  it('name a link that loses full frames, unless one end is known to be guilty', () => {
    const losing = (id: string, peer: string) => {
      const checks = [{ ...PeerHealth.decode(NONE), id: peer, losesFullFrames: true }];
      return server(id, { ownHealth: { ...ServerHealth.decode(NONE), checks } });
    };
    const servers = [losing('s1', 's2'), losing('s2', 's1')];
    assert.deepEqual(
      frameRisks(servers, []).map(({ what }) => what),
      ['full frames are lost between s1 and s2'],
    );
    assert.deepEqual(frameRisks(servers, faultsOf([{ ...HUNG, kind: 'full-frames', actions: [] }])), []);
  });

  it('become one event, and another one when the cluster acts', () => {
    const at = (count: number) => ({ ...report(server('s1')), faults: faultsOf(FINDINGS.slice(0, count)) });
    const counts = [
      [0, 1],
      [1, 1],
      [1, 2],
    ].map(([a, b]) => eventsBetween(at(a!), at(b!)).length);
    assert.deepEqual(counts, [1, 0, 1]);
  });
});
