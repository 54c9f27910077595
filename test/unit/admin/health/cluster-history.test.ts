import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ClusterHistory } from '../../../../src/admin/health/cluster-history.ts';
import { commits, DOWN, leading, report, server } from '../../../support/cli/reports.ts';
import { SteppedTimers } from '../../../support/clock/stepped-timers.ts';

describe('the history of a cluster', () => {
  const create = () => {
    const timers = new SteppedTimers();
    return { timers, history: new ClusterHistory(timers, '1.0.0') };
  };

  it('has the load of each server, and what has changed', () => {
    const { timers, history } = create();
    assert.equal(history.since(0), undefined);
    history.note(report(leading(commits(10, 100)), server('s2')));
    timers.advance(5_000);
    history.note(report(leading(commits(30, 200), 6_000), DOWN));
    const { points, events, findings } = history.since(0)!;
    assert.equal(points.length, 2);
    assert.deepEqual(points[1]!.servers['s1']!.commits, { perSecond: 4, meanMs: 5 });
    assert.equal(points[0]!.servers['s2']!.behind, 3);
    const expected = ['s2 at s2:1 does not answer'];
    assert.deepEqual(
      [events, findings].map((list) => list.map(({ what }) => what)),
      [expected, expected],
    );
    const newer = history.since(points[0]!.atUnixMs)!;
    assert.deepEqual([newer.points, newer.events], [points.slice(1), events]);
  });

  it('shows a report between two points at once, and gives its events a point', () => {
    const { timers, history } = create();
    history.note(report(leading(), server('s2')));
    timers.advance(1_000);
    const newer = report(leading(), server('s2', { rssBytes: 5 }));
    history.note(newer);
    assert.deepEqual([history.since(0)!.report, history.since(0)!.points.length], [newer, 1]);
    timers.advance(1_000);
    history.note(report(leading(), DOWN));
    const { points, events } = history.since(0)!;
    assert.deepEqual([points.length, events.map(({ atUnixMs }) => atUnixMs)], [2, [points[1]!.atUnixMs]]);
  });

  it('knows how far a dead server is behind, and its place on the ring without a leader', () => {
    const { history } = create();
    const leader = (matchIndex: number) => {
      const peers = [{ id: 's2', matchIndex, state: 'probe', recentlyActive: false }];
      return { ...leading(), raft: { ...leading().raft!, lastIndex: 50, peers } };
    };
    const node = { id: 's2', address: '', domain: null, mode: 'active', alive: false } as const;
    const registry = { replicas: 3, nodes: [{ ...node, absentPositions: ['ab'] }] };
    history.note(report(leading(), server('s2')));
    history.note({ ...report(leader(20), DOWN), registry });
    assert.equal(history.since(0)!.behind['s2'], 30);
    // A new leader has never heard from s2.
    history.note(report(leader(0), DOWN));
    assert.equal(history.since(0)!.behind['s2'], 40);
    history.note(report(server('s1'), DOWN));
    assert.deepEqual(history.since(0)!.absentPositions, { s2: ['ab'] });
  });

  it('keeps one hour', () => {
    const { timers, history } = create();
    for (let i = 0; i < 800; i++) {
      history.note(report(leading()));
      timers.advance(5_000);
    }
    assert.equal(history.since(0)!.points.length, 720);
  });

  it('asks every few seconds until it is stopped', async () => {
    const { timers, history } = create();
    const stop = new AbortController();
    let asked = 0;
    const recording = history.record(async () => {
      if (++asked === 3) stop.abort();
      return report(leading());
    }, stop.signal);
    while (asked < 3) {
      await new Promise(setImmediate);
      timers.advance(5_000);
    }
    await recording;
    assert.equal(history.since(0)!.points.length, 3);
  });
});
