import type { ClusterReport } from '../../admin/health/cluster-report.ts';
import type { Clock } from '../../ports/clock.ts';
import { gauge, type MetricFamily } from '../../ports/metrics.ts';

/** A report asks every server, so frequent scrapes share one. */
const REPORT_INTERVAL_MS = 15_000;

/** The risks of `ringfs status`, as a metric of the leader. */
export class RiskMetrics {
  readonly #clock: Clock;
  readonly #report: () => Promise<Pick<ClusterReport, 'risks'>>;
  #topics: readonly string[] = [];
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, report: () => Promise<Pick<ClusterReport, 'risks'>>) {
    this.#clock = clock;
    this.#report = report;
  }

  /** It has the report that an earlier scrape began, because a dead server delays each report. */
  families(isLeader: boolean): MetricFamily[] {
    if (!isLeader) {
      this.#topics = [];
      return [];
    }
    if (this.#clock.nowMs() >= this.#dueMs) void this.#refresh();
    const samples = this.#topics.map((topic) => ({ labels: { topic }, value: 1 }));
    return [gauge('ringfs_risk', 'On the leader: 1 for each risk of ringfs status', samples)];
  }

  async #refresh(): Promise<void> {
    this.#dueMs = Number.POSITIVE_INFINITY;
    const { risks } = await this.#report().catch(() => ({ risks: undefined }));
    if (risks !== undefined) this.#topics = [...new Set(risks.map(({ topic, what }) => topic ?? what))];
    this.#dueMs = this.#clock.nowMs() + REPORT_INTERVAL_MS;
  }
}
