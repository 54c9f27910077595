import { assert } from '../../base/assert.ts';
import { DiskUse, type HealthFinding, type HealthVerdict } from '../../gen/ringfs/v1/health.ts';
import { type Fault, FaultList, findingOf } from './fault-list.ts';
import { spoilsLead, successorOf } from './lead.ts';
import { diskSigns, processSigns } from './own-signs.ts';
import { HEALTH_POLICY, type HealthPolicy } from './policy.ts';
import { RecentPeaks } from './recent-peaks.ts';
import { RingGuard } from './ring-guard.ts';
import { type Action, isBroken, keyOf, type Observation, type Sign, type Subject } from './types.ts';
import { frameSigns, reachSigns, slownessSigns } from './witness-signs.ts';

/** Witnesses remember for 10 s. So their word counts only for a server that has been up longer. */
const SETTLED_MS = 12_000;
/** A new leader drops the faults that it has not heard of for this long. */
const INHERITED_MS_MAX = 10_000;
/** Servers whose bandwidth is measured at a time. */
const SUSPECTS_MAX = 3;
/** Each ping reply carries the verdict. */
const SLOW_NODES_MAX = 64;

export interface HealthEvent {
  readonly what: 'begun' | 'ended' | Action;
  readonly finding: HealthFinding;
}

export interface Decision {
  /** What has changed in this step. */
  readonly events: readonly HealthEvent[];
  /** The leader shall hand over to this voter now. */
  readonly successor: string | undefined;
  /** Servers whose bandwidth the metadata servers shall measure. */
  readonly suspects: readonly string[];
}

const breaksBlocks = (subject: Subject): boolean => subject.disk === DiskUse.BLOCKS && isBroken(subject);

/**
 * A fault of the metadata disk is found first. It counts for the blocks if they share that disk.
 */
function slowsBlocks({ server, disk, kind }: Subject, { reports }: Observation): boolean {
  if (disk !== DiskUse.METADATA) return kind !== 'unreachable';
  const [first, second] = reports.get(server)?.health.disks ?? [];
  return second !== undefined && second.path !== '' && second.path === first?.path;
}

/**
 * The one model of health: it compares each server with the others, and decides. The leader calls
 * `step`, and a follower calls `follow`. It has no clock and no I/O (docs/internals/health.md).
 */
export class HealthModel {
  readonly #policy: HealthPolicy;
  readonly #faults: FaultList;
  readonly #peaks = new RecentPeaks();
  #ring = new RingGuard();
  /** Since when each server has reported without a break. */
  readonly #upSinceMs = new Map<string, number>();

  constructor(policy: HealthPolicy = HEALTH_POLICY) {
    this.#policy = policy;
    this.#faults = new FaultList(policy);
  }

  /** Oldest first. A fault that explains another one hides it. */
  findings(nowMs: number): HealthFinding[] {
    return this.#faults.all
      .filter((fault) => !this.#isExplained(fault.subject))
      .map((f) => findingOf(f, nowMs));
  }

  /** Undefined if it names no node. */
  verdict(): HealthVerdict | undefined {
    const [slow, out] = [[...this.#servers('avoided')], [...this.#servers('left-ring')]];
    return slow.length + out.length === 0 ? undefined : { slow, out };
  }

  /** Whether `server` has a fault with which it should not lead. */
  isBarred(server: string): boolean {
    return this.#faults.all.some(({ subject }) => subject.server === server && spoilsLead(subject));
  }

  /** At a follower: the findings of the leader replace its own. */
  follow(findings: readonly HealthFinding[], nowMs: number): void {
    const keys = new Set(findings.map(keyOf));
    this.#faults.end(({ subject }) => !keys.has(keyOf(subject)), nowMs);
    for (const finding of findings) {
      const fault = this.#faults.adopt(finding, nowMs);
      Object.assign(fault, { detail: finding.detail, heldMs: nowMs, actions: new Set(finding.actions) });
    }
  }

  /** At a new leader: adds the findings of its predecessor. */
  inherit(findings: readonly HealthFinding[], nowMs: number): void {
    for (const finding of findings) this.#faults.adopt(finding, nowMs);
  }

  /** To be called before the first step of a term. */
  beginLead(nowMs: number): void {
    this.#faults.end(({ heldMs }) => nowMs - heldMs > INHERITED_MS_MAX, nowMs);
    this.#upSinceMs.clear();
    this.#ring = new RingGuard();
  }

  /** A node that says that it is out stays out, until this leader has seen its disk work. */
  keepOut(server: string, nowMs: number): void {
    const subject = { server, part: 'disk', kind: 'failed', disk: DiskUse.BLOCKS };
    const rest = { detail: 'an earlier leader has found that', ageMs: 0, relapses: 0 };
    this.#faults.adopt({ ...subject, ...rest, actions: ['left-ring'] }, nowMs).actions.delete('kept-in-ring');
  }

  step(seen: Observation): Decision {
    const { nowMs, servers, reports } = seen;
    assert(reports.has(seen.leader), 'the leader has a report of itself');
    this.#notePresence(seen);
    const { signs, accused } = this.#signs(seen);
    const removed = this.#faults.end(({ subject }) => !servers.has(subject.server), nowMs);
    const { begun, ended } = this.#faults.update(signs, nowMs, (subject) =>
      subject.part === 'network' ? this.#isSettled(subject.server, nowMs) : reports.has(subject.server),
    );
    const events: HealthEvent[] = [
      ...begun.map((fault) => ({ what: 'begun', finding: findingOf(fault, nowMs) }) as const),
      ...[...removed, ...ended].map(
        (fault) => ({ what: 'ended', finding: findingOf(fault, nowMs) }) as const,
      ),
    ];
    const act = (fault: Fault, what: Action): void => {
      if (fault.actions.has(what)) return;
      fault.actions.add(what);
      events.push({ what, finding: findingOf(fault, nowMs) });
    };
    const out = this.#decideRing(seen, signs, act);
    this.#decideSlow(seen, out, act);
    const successor = this.#decideLead(seen, signs, act);
    return { events, successor, suspects: this.#suspects(accused) };
  }

  #servers(action: Action): Set<string> {
    return new Set(
      this.#faults.all.filter(({ actions }) => actions.has(action)).map((f) => f.subject.server),
    );
  }

  #notePresence({ reports, nowMs }: Observation): void {
    for (const id of this.#upSinceMs.keys()) if (!reports.has(id)) this.#upSinceMs.delete(id);
    for (const id of reports.keys()) if (!this.#upSinceMs.has(id)) this.#upSinceMs.set(id, nowMs);
  }

  #isSettled(server: string, nowMs: number): boolean {
    return nowMs - (this.#upSinceMs.get(server) ?? nowMs) >= SETTLED_MS;
  }

  #signs(seen: Observation): { readonly signs: Sign[]; readonly accused: string[] } {
    const policy = this.#policy;
    const isFault = (subject: Subject): boolean => this.#faults.get(subject) !== undefined;
    const slowness = slownessSigns(seen, policy, isFault);
    const witnessed = [...slowness.signs, ...reachSigns(seen, policy)].filter(
      (sign) => sign.barsLead || this.#isSettled(sign.server, seen.nowMs),
    );
    const signs = [
      ...diskSigns(seen, policy, isFault, this.#peaks),
      ...processSigns(seen, policy, isFault),
      ...frameSigns(seen, policy),
      ...witnessed,
    ];
    const counts = (sign: Sign): boolean =>
      seen.servers.has(sign.server) && (sign.part === 'disk' || !this.#isExplained(sign));
    return { signs: signs.filter(counts), accused: slowness.accused };
  }

  /** Witnesses cannot tell a slow link from a bad disk or a lost frame. */
  #isExplained({ server, part, kind, disk }: Subject): boolean {
    const has = (other: Omit<Subject, 'server'>): boolean =>
      this.#faults.get({ server, ...other }) !== undefined;
    if (part === 'disk') return kind === 'slow' && has({ part, kind: 'hung', disk });
    if (part !== 'network' || kind === 'full-frames') return false;
    if (has({ part, kind: 'full-frames' })) return true;
    const blocks = { part: 'disk', disk: DiskUse.BLOCKS };
    const causes = [
      { ...blocks, kind: 'hung' },
      { ...blocks, kind },
      { part: 'process', kind },
    ];
    return kind === 'slow' && causes.some(has);
  }

  /** A node leaves only with a sign of now, so it stays out for a whole hold. */
  #decideRing(
    seen: Observation,
    signs: readonly Sign[],
    act: (fault: Fault, what: Action) => void,
  ): Set<string> {
    const broken = this.#faults.all.filter(({ subject }) => breaksBlocks(subject));
    const out = this.#servers('left-ring');
    this.#ring.observe(seen, out);
    for (const fault of broken) {
      const { server } = fault.subject;
      const isDue = !out.has(server) && signs.some((sign) => sign.server === server && breaksBlocks(sign));
      if (!isDue || !seen.nodes.some(({ id }) => id === server)) continue;
      if (this.#ring.canSpare(server, seen, out)) {
        out.add(server);
        fault.actions.delete('kept-in-ring');
        act(fault, 'left-ring');
      } else act(fault, 'kept-in-ring');
    }
    return out;
  }

  /** At most half of the nodes are slow. With more, there would be none to prefer. */
  #decideSlow(seen: Observation, out: ReadonlySet<string>, act: (fault: Fault, what: Action) => void): void {
    const { nodes } = seen;
    const slow = new Set<string>();
    const slowMax = Math.min(nodes.length >> 1, SLOW_NODES_MAX);
    for (const fault of this.#faults.all) {
      const { server } = fault.subject;
      const isAvoided =
        slowsBlocks(fault.subject, seen) &&
        !out.has(server) &&
        (slow.has(server) || (slow.size < slowMax && nodes.some(({ id }) => id === server)));
      if (isAvoided) {
        slow.add(server);
        act(fault, 'avoided');
      } else fault.actions.delete('avoided');
    }
  }

  /** Only a fault with a sign of now costs the lead. One that is merely held may be over. */
  #decideLead(
    seen: Observation,
    signs: readonly Sign[],
    act: (fault: Fault, what: Action) => void,
  ): string | undefined {
    for (const { subject, actions } of this.#faults.all) {
      if (subject.server !== seen.leader) actions.delete('kept-lead');
    }
    const barring = signs.filter(({ barsLead }) => barsLead);
    const own = barring.flatMap((sign) =>
      sign.server === seen.leader ? (this.#faults.get(sign) ?? []) : [],
    );
    if (own.length === 0) return undefined;
    const successor = successorOf(
      seen,
      (id) => this.isBarred(id) || barring.some(({ server }) => server === id),
    );
    for (const fault of own) {
      fault.actions.delete(successor === undefined ? 'handed-over' : 'kept-lead');
      act(fault, successor === undefined ? 'kept-lead' : 'handed-over');
    }
    return successor;
  }

  #suspects(accused: readonly string[]): string[] {
    const known = this.#faults.all
      .filter(({ subject }) => subject.part === 'network' && subject.kind !== 'unreachable')
      .map(({ subject }) => subject.server);
    return [...new Set([...known, ...accused])].slice(0, SUSPECTS_MAX);
  }
}
