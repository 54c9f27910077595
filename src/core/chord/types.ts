import type { Position } from './identifiers.ts';

/** A virtual node: a point on the circle, and the machine that serves it. */
export interface Member {
  readonly position: Position;
  readonly nodeId: string;
  readonly address: string;
}

export type ChordBody =
  | { readonly kind: 'neighbors' }
  /** The sender may be the target's predecessor. */
  | { readonly kind: 'notify' }
  | { readonly kind: 'find'; readonly key: Position }
  /** The machine of the sender leaves the ring. */
  | {
      readonly kind: 'leave';
      readonly predecessor: Member | undefined;
      readonly successors: readonly Member[];
    };

export interface ChordRequest {
  /** The addressed virtual node. Undefined (only for `find`): any virtual node of the machine. */
  readonly target: Position | undefined;
  readonly sender: Member;
  readonly body: ChordBody;
}

export interface ChordReply {
  readonly predecessor: Member | undefined;
  readonly successors: readonly Member[];
  /** `find`: true if `result` is the answer, false if it is the next member to ask. */
  readonly done: boolean;
  readonly result: Member | undefined;
}

/** A request to send. The caller must report its outcome exactly once, by `reply` or `failed`. */
export interface ChordMessage {
  readonly id: number;
  readonly address: string;
  /** Undefined for a seed whose name is not known yet. */
  readonly nodeId: string | undefined;
  readonly request: ChordRequest;
}

export interface ChordConfig {
  readonly nodeId: string;
  readonly address: string;
  /** Positions of the virtual nodes, at least one. */
  readonly positions: readonly Position[];
  /** Number of copies of each block. A successor list must name one machine more than this. */
  readonly replicas: number;
  readonly limits?: Partial<ChordLimits>;
}

export interface ChordLimits {
  /** Ticks between two stabilizations of a virtual node: after a change, and in a quiet ring. */
  readonly stabilizeTicks: number;
  readonly stabilizeQuietTicks: number;
  readonly checkPredecessorTicks: number;
  readonly fixFingerTicks: number;
  /**
   * For this long after a machine did not answer, reports of other machines about it are ignored.
   */
  readonly suspectTicks: number;
  /** A successor list has at least this many entries, if there are as many members. */
  readonly successorsMin: number;
  readonly successorsMax: number;
  readonly hopsMax: number;
  /** After more failed tries to find its place, a virtual node trusts its own successor list. */
  readonly placeTriesMax: number;
}

/**
 * A tick is 100 ms. In a quiet ring, three machines with 32 virtual nodes then exchange about 11
 * messages a second.
 */
export const CHORD_LIMITS: ChordLimits = {
  stabilizeTicks: 5,
  stabilizeQuietTicks: 60,
  checkPredecessorTicks: 100,
  fixFingerTicks: 50,
  suspectTicks: 300,
  successorsMin: 16,
  successorsMax: 128,
  hopsMax: 64,
  placeTriesMax: 10,
};

/** The owners of a key as far as this node knows, or the member to ask next. */
export type OwnersAnswer =
  | {
      readonly done: true;
      /** Distinct machines in ring order. Each is given by its first virtual node after the key. */
      readonly owners: readonly Member[];
      /** All keys in (rangeStart, rangeEnd] have these owners. */
      readonly rangeStart: Position;
      readonly rangeEnd: Position;
    }
  | { readonly done: false; readonly nextHop: Member };
