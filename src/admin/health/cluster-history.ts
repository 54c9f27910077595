import { msOfInstant } from '../../base/instant.ts';
import type { Timers } from '../../ports/clock.ts';
import { clusterFindings, drainFinding } from './cluster-findings.ts';
import type { ClusterReport } from './cluster-report.ts';
import { eventsBetween } from './events.ts';
import type { Finding } from './finding.ts';
import { entriesBehind, type Load, loadBetween, type Sample } from './load.ts';

/** Between two points. */
const INTERVAL_MS = 5_000;
/** Between two reports while a client reads the history, so that a page shows a failure soon. */
const WATCHED_INTERVAL_MS = 1_000;
/** Each report asks every server on a new connection, so a large cluster gets fewer. */
const PAUSE_MS_PER_SERVER = 50;
/** One hour. */
const POINTS_MAX = 720;
/** Limit for large clusters, about 20 MB: a point has an entry for each server. */
const ENTRIES_MAX = 100_000;
const EVENTS_MAX = 200;

/** One server at one time. */
interface ServerPoint extends Load {
  readonly behind: number | undefined;
  /** Space that blocks take on its disk. */
  readonly usedBytes: number | undefined;
}

interface Point {
  readonly atUnixMs: number;
  readonly servers: Readonly<Record<string, ServerPoint>>;
}

/** JSON of `GET /v1/activity`. */
interface Activity {
  /** The newest report. It can be newer than the newest point. */
  readonly report: ClusterReport;
  readonly reportAtUnixMs: number;
  /** Log entries that each metadata server lacks in that report, if known. */
  readonly behind: Readonly<Record<string, number | undefined>>;
  /** Ring positions of the block nodes that are down. They are also known without a leader. */
  readonly absentPositions: Readonly<Record<string, readonly string[]>>;
  /** Faults of the cluster, and drains in progress. */
  readonly findings: readonly Finding[];
  readonly points: readonly Point[];
  readonly events: readonly (Finding & { readonly atUnixMs: number })[];
}

/** The load of a cluster over the last hour, and what has changed. */
export class ClusterHistory {
  readonly #timers: Timers;
  readonly #version: string;
  readonly #idleMsPerServer: number;
  readonly #points: Point[] = [];
  readonly #events: Activity['events'][number][] = [];
  /** The report of the newest point. */
  #last: Sample | undefined;
  #newest: Pick<Activity, 'report' | 'reportAtUnixMs'> | undefined;
  #readMs = Number.NEGATIVE_INFINITY;
  /** What servers have told before they went down. */
  readonly #lastIndexes = new Map<string, number>();
  readonly #positions = new Map<string, readonly string[]>();

  /**
   * `version` is that of this program. While no client reads the history, two reports are
   * `idleMsPerServer` apart for each server.
   */
  constructor(timers: Timers, version: string, idleMsPerServer = 0) {
    this.#idleMsPerServer = idleMsPerServer;
    this.#timers = timers;
    this.#version = version;
  }

  /** Asks for a report every few seconds until `signal` is aborted. */
  async record(ask: () => Promise<ClusterReport>, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const nowMs = this.#timers.nowMs();
      const idleMs = (this.#newest?.report.servers.length ?? 0) * this.#idleMsPerServer;
      if (this.#isPointDue(nowMs, idleMs) || nowMs - this.#readMs < INTERVAL_MS) this.note(await ask());
      const pauseMs = (this.#newest?.report.servers.length ?? 0) * PAUSE_MS_PER_SERVER;
      await this.#timers.sleep(Math.max(WATCHED_INTERVAL_MS, pauseMs), signal).catch(() => undefined);
    }
  }

  #isPointDue(nowMs: number, pauseMs = 0): boolean {
    return this.#last === undefined || nowMs - this.#last.atMs >= Math.max(INTERVAL_MS, pauseMs);
  }

  /** An event gets a point at once, because clients ask for the events after their newest point. */
  note(report: ClusterReport): void {
    const now = { report, atMs: this.#timers.nowMs() };
    const wallMs = msOfInstant(this.#timers.wallTime());
    const events = this.#newest === undefined ? [] : eventsBetween(this.#newest.report, report);
    this.#newest = { report, reportAtUnixMs: wallMs };
    this.#remember(report);
    if (events.length === 0 && !this.#isPointDue(now.atMs)) return;
    // The wall clock can be set back. Clients ask for what is newer than their newest point.
    const atUnixMs = Math.max((this.#points.at(-1)?.atUnixMs ?? 0) + 1, wallMs);
    const load = loadBetween(this.#last, now);
    const servers = report.servers.map(({ id, ring }) => [
      id,
      { ...load.get(id), behind: this.#behind(report, id), usedBytes: ring?.fileBytes },
    ]);
    this.#points.push({ atUnixMs, servers: Object.fromEntries(servers) as Point['servers'] });
    this.#events.push(...events.map((event) => ({ atUnixMs, ...event })));
    const pointsMax = Math.max(2, Math.min(POINTS_MAX, Math.floor(ENTRIES_MAX / report.servers.length)));
    this.#points.splice(0, this.#points.length - pointsMax);
    this.#events.splice(0, this.#events.length - EVENTS_MAX);
    this.#last = now;
  }

  #remember({ servers, registry }: ClusterReport): void {
    // Only a leader knows that a server has left for good.
    if (registry !== null) {
      this.#positions.clear();
      for (const { id, absentPositions } of registry.nodes) this.#positions.set(id, absentPositions);
      for (const known of this.#lastIndexes.keys()) {
        if (!servers.some(({ id }) => id === known)) this.#lastIndexes.delete(known);
      }
    }
    for (const { id, raft, ring } of servers) {
      if (raft !== null) this.#lastIndexes.set(id, raft.lastIndex);
      if (ring?.joined === true) this.#positions.set(id, ring.positions);
    }
  }

  #behind(report: ClusterReport, id: string): number | undefined {
    return entriesBehind(report, id, this.#lastIndexes.get(id));
  }

  /** Undefined before the first report. Points and events are those after `afterUnixMs`. */
  since(afterUnixMs: number): Activity | undefined {
    this.#readMs = this.#timers.nowMs();
    if (this.#newest === undefined) return undefined;
    const { report } = this.#newest;
    const present = new Set(report.servers.filter(({ ring }) => ring !== null).map(({ id }) => id));
    const absent = [...this.#positions].filter(([id, positions]) => positions.length > 0 && !present.has(id));
    const isNew = ({ atUnixMs }: { readonly atUnixMs: number }): boolean => atUnixMs > afterUnixMs;
    return {
      ...this.#newest,
      behind: Object.fromEntries(report.servers.map(({ id }) => [id, this.#behind(report, id)])),
      absentPositions: Object.fromEntries(absent),
      findings: [
        ...clusterFindings(report, this.#version).filter(({ state }) => state !== 'ok'),
        ...report.servers.flatMap(drainFinding),
      ],
      points: this.#points.filter(isNew),
      events: this.#events.filter(isNew),
    };
  }
}
