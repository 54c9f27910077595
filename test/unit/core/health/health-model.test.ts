import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { HealthModel } from '../../../../src/core/health/health-model.ts';
import { typicalOf, typicalWithout } from '../../../../src/core/health/slow.ts';
import type { Observation } from '../../../../src/core/health/types.ts';
import {
  type DiskHealth,
  DiskState,
  DiskUse,
  type PeerHealth,
} from '../../../../src/gen/ringfs/v1/health.ts';

const IDS = ['s1', 's2', 's3'];
const FAILED = { state: DiskState.FAILED };

interface Scene {
  readonly disks?: Readonly<Record<string, Partial<DiskHealth>>>;
  readonly lagMs?: Readonly<Record<string, number>>;
  readonly ageMs?: number;
  readonly silent?: string;
  readonly replicas?: number;
  readonly clients?: readonly (readonly PeerHealth[])[];
}

const peer = (id: string, delayMs?: number): PeerHealth => ({
  ...{ id, delayMs, samples: 1, failures: 0, unreachable: false, losesFullFrames: false },
});

/** Three full servers, of which s1 leads. */
function observe(nowMs: number, scene: Scene): Observation {
  const disk = { path: '', state: DiskState.WORKING, error: '', delayMs: 3, waitingMs: 0 };
  const health = (id: string) => ({
    disks: [DiskUse.METADATA, DiskUse.BLOCKS].map((use) => ({ ...disk, use, ...scene.disks?.[id] })),
    checks: IDS.filter((other) => other !== id).map((other) => peer(other)),
    ...{ lagMs: scene.lagMs?.[id] ?? 0, transfers: [], repairing: false, mayLead: true, leftRing: false },
  });
  const heard = IDS.filter((id) => id !== scene.silent);
  return {
    ...{ nowMs, leader: 's1', voters: IDS, followers: IDS.slice(1), servers: new Set(IDS) },
    ...{ replicas: scene.replicas ?? 3, clients: scene.clients ?? [] },
    nodes: IDS.map((id) => ({ id, domain: undefined, alive: heard.includes(id) })),
    reports: new Map(
      heard.map((id) => [id, { health: health(id), ageMs: id === 's1' ? 0 : (scene.ageMs ?? 0) }]),
    ),
  };
}

/** Steps each second from `from` to `to`, and returns the last decision. */
function run(model: HealthModel, from: number, to: number, scene: Scene) {
  for (let second = from; second < to; second++) model.step(observe(second * 1_000, scene));
  return model.step(observe(to * 1_000, scene));
}

describe('the model of health', () => {
  const hungLeader = { disks: { s1: { waitingMs: 2_000 } } };
  const leads: readonly (readonly [string, Scene, string | undefined, number])[] = [
    ['hands over from a disk that stands still', hungLeader, 's2', 1],
    ['does not take a busy event loop for a hung disk', { ...hungLeader, lagMs: { s1: 300 } }, undefined, 0],
    [
      'does not compare with followers that have fallen silent',
      { ...hungLeader, ageMs: 2_000 },
      undefined,
      0,
    ],
    ['names a faulty leader that has to stay', { ...hungLeader, silent: 's3' }, undefined, 1],
  ];
  for (const [name, scene, successor, findings] of leads) {
    it(name, () => {
      const model = new HealthModel();
      assert.deepEqual([run(model, 0, 0, scene).successor, model.findings(0).length], [successor, findings]);
    });
  }

  it('blames a server to which clients cannot connect, unless it is merely late', () => {
    const clients = [0, 1].map(() => [{ ...peer('s2'), unreachable: true }]);
    const findings = [0, 300].map((lagMs) => {
      const model = new HealthModel();
      run(model, 0, 40, { clients, lagMs: { s1: lagMs, s2: lagMs, s3: lagMs } });
      return model.findings(40_000).length;
    });
    assert.deepEqual(findings, [1, 0]);
  });

  it('goes around the blocks of a leader at once, if they are on its hung disk', () => {
    const model = new HealthModel();
    run(model, 0, 0, { disks: { s1: { waitingMs: 2_000, path: '/data' } } });
    assert.deepEqual(model.verdict(), { slow: ['s1'], out: [] });
  });

  it('keeps a last copy that can be read, and lets a dead disk go', () => {
    const outOf = (disk: Partial<DiskHealth>) => {
      const model = new HealthModel();
      run(model, 0, 1, { replicas: 1, disks: { s3: disk } });
      return model.verdict()?.out;
    };
    assert.deepEqual([outOf(FAILED), outOf({ ...FAILED, unreadable: true })], [[], ['s3']]);
  });

  it('lets a node return only after it has reported a working disk for a while', () => {
    const model = new HealthModel();
    run(model, 0, 1, { disks: { s3: FAILED } });
    run(model, 2, 100, { silent: 's3' });
    run(model, 101, 109, {});
    assert.deepEqual(model.verdict()?.out, ['s3']);
    run(model, 110, 110, {});
    assert.equal(model.verdict(), undefined);
  });

  it('goes on at the next leader with the same verdict and the longer hold of a relapse', () => {
    const [first, next] = [new HealthModel(), new HealthModel()];
    run(first, 0, 0, { disks: { s3: FAILED } });
    run(first, 1, 20, {});
    run(first, 21, 21, { disks: { s3: FAILED } });
    next.follow(first.findings(21_000), 21_000);
    next.beginLead(22_000);
    run(next, 22, 40, {});
    assert.deepEqual(next.verdict()?.out, ['s3']);
    run(next, 41, 41, {});
    assert.equal(next.verdict(), undefined);
  });

  it('has a server measured on the word of one client, and never deposes it on that of many', () => {
    const accusing = [peer('s1', 900), peer('s2', 5), peer('s3', 5)];
    const model = new HealthModel();
    assert.deepEqual(run(model, 0, 60, { clients: [accusing] }).suspects, ['s1']);
    assert.deepEqual(model.findings(60_000), []);
    assert.equal(run(model, 61, 90, { clients: [accusing, accusing] }).successor, undefined);
    assert.deepEqual(model.verdict()?.slow, ['s1']);
  });

  it('finds the typical value of all others with one sort', () => {
    const random = seededRandom(1);
    for (let round = 0; round < 200; round++) {
      const values = Array.from({ length: 1 + random.below(6) }, () => random.below(4));
      for (const [at, own] of values.entries()) {
        assert.equal(
          typicalWithout(values)(own),
          typicalOf(values.filter((_, i) => i !== at)),
          values.join(),
        );
      }
    }
  });
});
