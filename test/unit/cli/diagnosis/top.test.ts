import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { clusterFindings } from '../../../../src/admin/health/cluster-findings.ts';
import type { ClusterReport, ServerReport } from '../../../../src/admin/health/cluster-report.ts';
import { eventsBetween } from '../../../../src/admin/health/events.ts';
import { lineOf } from '../../../../src/admin/health/finding.ts';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { frame } from '../../../../src/cli/commands/top/frame.ts';
import { PeerHealth } from '../../../../src/gen/ringfs/v1/health.ts';
import { commits, DOWN, leading, report, server } from '../../../support/cli/reports.ts';

describe('ringfs top', () => {
  const before = { report: report(leading(commits(10, 100)), server('s2')), atMs: 0 };
  const now = { report: report(leading(commits(30, 200), 3_000), server('s2')), atMs: 2_000 };

  it('shows the lag of followers, and rates between two looks', () => {
    const lines = frame(now, before, [], { columns: 200, rows: 50, colors: false });
    assert.match(lines[0]!, /^ok: 2 of 2 servers healthy, leader s1$/);
    assert.match(lines[2]!, /^s1 +leader +4 +0 +10 +5\.0/);
    assert.match(lines[3]!, /^s2 +follower +4 +3 /);
  });

  it('fits into a small terminal, with the newest events', () => {
    const events = ['first', 'second', 'third'];
    const lines = frame(now, before, events, { columns: 20, rows: 7, colors: false });
    assert.equal(lines.length, 7);
    assert.ok(lines.every((line) => line.length <= 20));
    assert.deepEqual(lines.slice(-2), ['second', 'third']);
  });

  it('shows no rate of a server that was restarted', () => {
    const restarted = { report: report(leading(commits(1, 1), 5)), atMs: 2_000 };
    assert.match(
      frame(restarted, before, [], { columns: 200, rows: 9, colors: false })[2]!,
      /leader +4 +0 +- +-/,
    );
  });

  it('shows a server that repairs its replica', () => {
    const repairing = server('s2', { raft: null, health: 'degraded', detail: 'its metadata is damaged' });
    const sample = { report: report(leading(), repairing), atMs: 0 };
    assert.match(
      frame(sample, undefined, [], { columns: 200, rows: 9, colors: false })[3]!,
      /^s2 +- .* its metadata is damaged$/,
    );
  });

  describe('with a slow server', () => {
    const ring = { usedBytes: 1, availableBytes: 1, underReplicated: 0, mode: 'active', drain: null };
    const node = { ring: ring as ServerReport['ring'] };
    const seenByClients = [3, 262].map((delayMs, i) => ({
      ...PeerHealth.decode(EMPTY_BYTES),
      id: `s${i + 1}`,
      delayMs,
    }));
    const servers = [
      { ...leading(), ...node, findings: { findings: [], seenByClients } },
      server('s2', node),
    ];
    const slow = {
      server: 's2',
      part: 'network',
      kind: 'slow',
      ageMs: 9_000,
      actions: ['avoided'],
      holds: [],
    };
    const faults = [{ ...slow, detail: 'some \u001b[2J figures' }];
    const sample = { report: { ...report(...servers), faults, freeBytes: 2 ** 30 }, atMs: 0 };

    it('names it, and shows its delay as clients see it', () => {
      const lines = frame(sample, undefined, [], { columns: 200, rows: 50, colors: false });
      assert.match(lines[0]!, /, 1\.0 GiB free for files$/);
      assert.match(lines[1]!, /^fault: the network of s2 is slow .*; reads and writes go around it; check/);
      assert.match(lines.at(-2)!, /^s1 .* 3 +0 +active$/);
      assert.match(lines.at(-1)!, /^s2 .* 262 +0 +avoided$/);
      assert.ok(!lines.join().includes('\u001b'));
    });

    it('says what the cluster did in a narrow terminal too', () => {
      const lines = frame(sample, undefined, [], { columns: 40, rows: 24, colors: false });
      assert.ok(lines.every((line) => line.length <= 40));
      assert.match(lines.join('').replaceAll('  ', ' '), /reads and writes go around it/);
    });
  });

  it('tells what has changed', () => {
    const told = (old: ClusterReport, next: ClusterReport): string[] => eventsBetween(old, next).map(lineOf);
    assert.deepEqual(told(before.report, now.report), []);
    assert.deepEqual(told(before.report, report(leading(), DOWN)), [
      's2 at s2:1 does not answer; start it, or check the network, its address and its port',
    ]);
    const followers = report(server('s1'), server('s2'));
    assert.match(told(before.report, followers)[0]!, /^there is no leader: .*; start more than half/);
    assert.deepEqual(told(followers, before.report), ['s1 leads in term 4']);
  });
});

describe('ringfs doctor', () => {
  const states = (...servers: ServerReport[]): string[] =>
    clusterFindings(report(...servers), '1.0.0').flatMap(({ state, what }) =>
      state === 'ok' ? [] : [`${state}: ${what}`],
    );

  it('finds nothing wrong with a healthy cluster', () => {
    assert.deepEqual(states(leading(), server('s2')), []);
  });

  it('names servers that are down, other versions, and a missing leader', () => {
    assert.deepEqual(states(leading(), DOWN), ['failure: s2 at s2:1 does not answer']);
    assert.deepEqual(states(DOWN), ['failure: no server answers at s2:1 (refused)']);
    const [leader, version] = states(server('s1', { version: '0.9.0' }));
    assert.match(leader!, /^failure: there is no leader/);
    assert.match(version!, /^warning: the versions differ: s1 0\.9\.0, this program 1\.0\.0/);
  });
});
