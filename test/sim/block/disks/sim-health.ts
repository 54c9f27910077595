import { HealthModel } from '../../../../src/core/health/health-model.ts';
import type { HealthVerdict, ServerHealth } from '../../../../src/gen/ringfs/v1/health.ts';
import type { BlockNodeState } from '../../../../src/gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../../../../src/gen/ringfs/v1/namespace.ts';
import type { Clock } from '../../../../src/ports/clock.ts';
import { OwnHealth } from '../../../../src/server/health/own-health.ts';

const LEADER = 'meta';
const REPORT_AGE_MS_MAX = 3_000;

/** The model of health at one leader, which has inherited nothing from the one before. */
export class SimHealth {
  readonly #clock: Clock;
  readonly #replicas: number;
  readonly #model = new HealthModel();
  readonly #reports = new Map<string, { readonly health: ServerHealth; readonly atMs: number }>();

  constructor(clock: Clock, replicas: number) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.#model.beginLead(clock.nowMs());
  }

  /** Takes the report of a node. */
  verdictAfter(
    id: string,
    health: ServerHealth,
    states: readonly BlockNodeState[],
  ): HealthVerdict | undefined {
    const nowMs = this.#clock.nowMs();
    if (health.leftRing && !this.#reports.has(id)) this.#model.keepOut(id, nowMs);
    this.#reports.set(id, { health, atMs: nowMs });
    this.#reports.set(LEADER, { health: new OwnHealth().report(), atMs: nowMs });
    const nodes = states.flatMap(({ info, alive, mode }) =>
      info === undefined || mode === BlockNodeMode.REMOVED
        ? []
        : [{ id: info.id, domain: info.domain, alive }],
    );
    const reports = [...this.#reports]
      .map(([server, report]) => [server, { health: report.health, ageMs: nowMs - report.atMs }] as const)
      .filter(([, { ageMs }]) => ageMs <= REPORT_AGE_MS_MAX);
    this.#model.step({
      nowMs,
      leader: LEADER,
      voters: [LEADER],
      followers: [],
      servers: new Set([LEADER, ...nodes.map((node) => node.id)]),
      nodes,
      replicas: this.#replicas,
      reports: new Map(reports),
      clients: [],
    });
    return this.#model.verdict();
  }
}
