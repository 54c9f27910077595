import { HealthModel } from '../../../src/core/health/health-model.ts';
import { RecentPeaks } from '../../../src/core/health/recent-peaks.ts';
import type { Observation } from '../../../src/core/health/types.ts';
import { PeerLink } from '../../../src/server/health/peer-link.ts';
import { Leadership } from '../../../src/server/meta/raft/leadership.ts';
import { RaftReplica } from '../../../src/server/meta/raft/raft-replica.ts';
import type { Mutation } from './mutation.ts';

export const HEALTH_MUTATIONS = {
  /** A leader judges its disk alone, and so hands over under load. */
  'compare-with-nothing': {
    methods: (mock) => {
      const { step } = HealthModel.prototype;
      mock.method(HealthModel.prototype, 'step', function (this: HealthModel, seen: Observation) {
        const reports = new Map(seen.reports);
        for (const [id, { health, ageMs }] of reports) {
          const disks = health.disks.map((disk) => ({ ...disk, delayMs: 0, waitingMs: 0 }));
          if (id !== seen.leader) reports.set(id, { health: { ...health, disks }, ageMs });
        }
        return step.call(this, { ...seen, reports });
      });
    },
  },
  /** The last disk that comes back from a common stall is blamed. */
  'forget-peaks': {
    methods: (mock) =>
      void mock.method(RecentPeaks.prototype, 'note', (_key: string, value: number) => value),
  },
  /** A transfer waits for the disk that hangs. */
  'transfer-by-log': {
    methods: (mock) =>
      void mock.method(RaftReplica.prototype, 'resign', function (this: RaftReplica, to: string) {
        this.changeMembers({ $case: 'transferTo', value: to }).catch(() => undefined);
      }),
  },
  /** The core steps down, and the sessions learn of it only from the next Ready. */
  'resign-in-secret': {
    methods: (mock) => void mock.method(Leadership.prototype, 'steppedDown', () => undefined),
  },
  'overlook-frames': {
    methods: (mock) => {
      const { health } = PeerLink.prototype;
      mock.method(PeerLink.prototype, 'health', function (this: PeerLink) {
        return { ...health.call(this), losesFullFrames: false };
      });
    },
  },
} satisfies Record<string, Mutation>;
