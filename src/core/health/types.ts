import type { DiskUse, PeerHealth, ServerHealth } from '../../gen/ringfs/v1/health.ts';

export interface Report {
  readonly health: ServerHealth;
  readonly ageMs: number;
}

/** A block node that is not removed. */
export interface RingNode {
  readonly id: string;
  readonly domain: string | undefined;
  readonly alive: boolean;
}

/** All that the leader knows at one moment. */
export interface Observation {
  readonly nowMs: number;
  readonly leader: string;
  /** The leader included. */
  readonly voters: readonly string[];
  /** The other voters, the one with the longest log first. */
  readonly followers: readonly string[];
  /** Metadata servers and block nodes. */
  readonly servers: ReadonlySet<string>;
  readonly nodes: readonly RingNode[];
  /** Copies of each block. */
  readonly replicas: number;
  /** The last report of each server, unless it is too old. */
  readonly reports: ReadonlyMap<string, Report>;
  /** The last report of each client. */
  readonly clients: readonly (readonly PeerHealth[])[];
}

export type Part = 'disk' | 'network' | 'process';
export type Kind = 'failed' | 'hung' | 'slow' | 'full-frames' | 'unreachable';
export type Action = 'left-ring' | 'kept-in-ring' | 'avoided' | 'handed-over' | 'kept-lead';

/** Which fault of which server. The texts are open, because a later release may name others. */
export interface Subject {
  readonly server: string;
  readonly part: string;
  readonly kind: string;
  readonly disk?: DiskUse | undefined;
}

/** Evidence of a fault in one observation. */
export interface Sign extends Subject {
  readonly part: Part;
  readonly kind: Kind;
  readonly detail: string;
  /** The sign becomes a fault when it has lasted this long. */
  readonly confirmMs: number;
  /** Only what servers have measured can cost the lead. */
  readonly barsLead: boolean;
}

/** Tells whether a fault is confirmed, for hysteresis. */
export type IsFault = (subject: Subject) => boolean;

export const isBroken = ({ kind }: Subject): boolean => kind === 'failed' || kind === 'hung';

/** A disk that hangs and then fails has one fault. */
export const keyOf = (subject: Subject): string =>
  `${subject.server} ${subject.part} ${subject.disk ?? 0} ${isBroken(subject) ? 'broken' : subject.kind}`;

export const msText = (ms: number): string =>
  ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(1)} s`;
