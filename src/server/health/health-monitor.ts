import { HealthModel } from '../../core/health/health-model.ts';
import { doubtsItself } from '../../core/health/lead.ts';
import { FINDINGS_SHARED_MAX, PEERS_REPORTED_MAX } from '../../core/rules/health.ts';
import {
  type HealthCheckReply,
  HealthDetail,
  type HealthFindings,
  type HealthReply,
  type HealthRequest,
  type HealthTarget,
  type HealthVerdict,
  type LeaderHealth,
  type PeerHealth,
  type ServerHealth,
} from '../../gen/ringfs/v1/health.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { ClusterHealth, WatchedReplica } from '../../ports/cluster-health.ts';
import type { Logger } from '../../ports/logger.ts';
import type { RpcAcceptor, RpcConnector } from '../../ports/rpc.ts';
import { checkService } from './check-service.ts';
import { LeadWatch } from './lead-watch.ts';
import { HEALTH_INTERVAL_MS, HEALTH_TICK_MS, REPORT_AGE_MS_MAX } from './limits.ts';
import { LoopLag } from './loop-lag.ts';
import type { OwnHealth } from './own-health.ts';
import { PeerLink } from './peer-link.ts';
import { ReportStore } from './report-store.ts';

/**
 * A leader that has handed over tells its findings for this long, so that its successor has them.
 */
const BEQUEST_MS = 5_000;

export interface HealthMonitorComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly connector: RpcConnector<HealthRequest, HealthReply>;
  readonly own: OwnHealth;
  /** Undefined while this process has no running replica. */
  readonly replica: () => WatchedReplica | undefined;
}

export interface HealthMonitorOptions {
  readonly id: string;
  readonly clusterId: string;
}

/**
 * The health of the cluster, in one server process. Every server answers checks. A metadata server
 * also checks the other members, and the leader runs the model. Nothing here waits for a disk or
 * for Raft's streams, because those may be the faulty part.
 */
export class HealthMonitor implements ClusterHealth {
  readonly accept: RpcAcceptor<HealthRequest, HealthReply>;
  readonly #c: HealthMonitorComponents;
  readonly #options: HealthMonitorOptions;
  readonly #model = new HealthModel();
  readonly #reports: ReportStore;
  readonly #links = new Map<string, PeerLink>();
  readonly #lag = new LoopLag();
  #timer: TimerHandle | undefined;
  #lead: LeadWatch | undefined;
  #stopped = false;
  #stepDueMs = 0;
  #resignedMs = Number.NEGATIVE_INFINITY;
  /** At a follower: what the leader has asked it to measure. */
  #asked: { readonly targets: readonly HealthTarget[]; readonly atMs: number } | undefined;
  #verdict: HealthVerdict | undefined;

  constructor(components: HealthMonitorComponents, options: HealthMonitorOptions) {
    const { timers, own, replica } = components;
    this.#c = components;
    this.#options = options;
    this.#reports = new ReportStore(timers);
    this.accept = checkService({ ...options, health: () => own.report(), leader: () => this.#shared() });
    own.add({
      lagMs: () => this.#lag.lagMs,
      logWaitMs: () => Math.round(Math.min(replica()?.logWaitMs() ?? 0, this.#lag.runningMs(timers.nowMs()))),
      checks: () => [...this.#links.values()].map((link) => link.health()),
      mayLead: () => replica()?.mayLead() === true,
    });
  }

  start(): void {
    if (!this.#stopped) this.#tick();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#linkTo([]);
  }

  noteServer(id: string, health: ServerHealth): void {
    this.#reports.noteServer(id, health);
    const lead = this.#currentLead(this.#c.replica());
    if (lead === undefined || lead.heard.has(id)) return;
    lead.heard.add(id);
    // Later reports say this also in the moment before the node learns that it may return.
    if (health.leftRing) this.#model.keepOut(id, this.#c.timers.nowMs());
    this.#verdict = this.#model.verdict();
  }

  noteClient(witness: string, peers: readonly PeerHealth[]): void {
    this.#reports.noteClient(witness, peers);
  }

  verdict(): HealthVerdict | undefined {
    return this.#verdict;
  }

  /** Undefined unless this server leads. */
  findings(): HealthFindings | undefined {
    const lead = this.#currentLead(this.#c.replica());
    return (
      lead && { findings: this.#model.findings(this.#c.timers.nowMs()), seenByClients: lead.seenByClients() }
    );
  }

  #tick(): void {
    const { timers, own } = this.#c;
    const nowMs = timers.nowMs();
    this.#lag.tick(nowMs, nowMs + HEALTH_TICK_MS);
    this.#timer = timers.after(HEALTH_TICK_MS, () => this.#tick());
    const replica = this.#c.replica();
    const lead = this.#currentLead(replica);
    if (replica === undefined) {
      this.#linkTo([]);
      return;
    }
    const report = own.report();
    const doubts = doubtsItself(report);
    const targets = lead?.targets ?? this.#targetsAsked(nowMs);
    this.#linkTo([...replica.members(), ...targets]);
    for (const [id, link] of this.#links) {
      link.tick({ hurries: lead !== undefined && doubts, measures: targets.some((each) => each.id === id) });
    }
    if (lead !== undefined && (doubts || nowMs >= this.#stepDueMs)) {
      this.#stepDueMs = nowMs + HEALTH_INTERVAL_MS - HEALTH_TICK_MS / 2;
      if (lead.step(replica, report)) this.#resignedMs = nowMs;
      this.#verdict = this.#model.verdict();
    }
    replica.abstain(doubts || this.#model.isBarred(this.#options.id));
  }

  #currentLead(replica: WatchedReplica | undefined): LeadWatch | undefined {
    const term = replica?.leadTerm();
    if (term === this.#lead?.term) return this.#lead;
    const components = { ...this.#c, model: this.#model, reports: this.#reports };
    this.#lead = term === undefined ? undefined : new LeadWatch(components, this.#options.id, term);
    this.#verdict = this.#model.verdict();
    return this.#lead;
  }

  #targetsAsked(nowMs: number): readonly HealthTarget[] {
    const asked = this.#asked;
    return asked !== undefined && nowMs - asked.atMs <= REPORT_AGE_MS_MAX ? asked.targets : [];
  }

  /** The first address of a server counts. */
  #linkTo(servers: readonly HealthTarget[]): void {
    const { id: self, clusterId } = this.#options;
    const wanted = new Map<string, string>();
    for (const { id, address } of servers) {
      if (id !== self && address !== '' && !wanted.has(id) && wanted.size < PEERS_REPORTED_MAX) {
        wanted.set(id, address);
      }
    }
    for (const [id, link] of this.#links) {
      if (wanted.get(id) === link.target.address) continue;
      link.close();
      this.#links.delete(id);
    }
    for (const [id, address] of wanted) {
      if (this.#links.has(id)) continue;
      const onReply = (reply: HealthCheckReply, detail: HealthDetail): void => this.#onReply(reply, detail);
      this.#links.set(id, new PeerLink({ ...this.#c, clusterId }, { id, address }, onReply));
    }
  }

  #onReply({ server, health, leader }: HealthCheckReply, detail: HealthDetail): void {
    const nowMs = this.#c.timers.nowMs();
    if (health !== undefined && detail === HealthDetail.BRIEF) this.#reports.noteBrief(server, health);
    else if (health !== undefined) this.#reports.noteServer(server, health);
    if (leader === undefined) return;
    if (this.#currentLead(this.#c.replica()) !== undefined || !leader.leads) {
      this.#model.inherit(leader.findings, nowMs);
    } else if (!this.#bequeaths(nowMs)) {
      this.#model.follow(leader.findings, nowMs);
      this.#asked = { targets: leader.targets, atMs: nowMs };
    }
    this.#verdict = this.#model.verdict();
  }

  #bequeaths(nowMs: number): boolean {
    return nowMs - this.#resignedMs < BEQUEST_MS;
  }

  #shared(): LeaderHealth | undefined {
    const nowMs = this.#c.timers.nowMs();
    const lead = this.#currentLead(this.#c.replica());
    if (lead === undefined && !this.#bequeaths(nowMs)) return undefined;
    const findings = this.#model.findings(nowMs).slice(0, FINDINGS_SHARED_MAX);
    return { findings, targets: [...(lead?.targets ?? [])], leads: lead !== undefined };
  }
}
