import type { Random } from '../../../base/random.ts';
import { followed } from '../../../core/namespace/identity.ts';
import { LEVEL_MAX } from '../../../core/namespace/level.ts';
import type { Hello, HelloReply } from '../../../gen/ringfs/v1/meta.ts';
import type { KnownCluster } from '../../../gen/ringfs/v1/namespace.ts';
import type { SessionIntent } from '../../state/kinds.ts';
import type { Mechanism } from '../mechanisms.ts';

const NONCE_BYTES = 16;

/** With this, a client can act as the session. So it must be kept from other users. */
export interface SessionTicket {
  readonly clusterId: string;
  /** Tells clusters of one name apart. Empty if the leader has sent none. */
  readonly identity: string;
  readonly id: number;
  readonly nonce: Uint8Array;
}

export const isOfSameCluster = (a: SessionTicket, b: SessionTicket): boolean =>
  a.clusterId === b.clusterId && (a.identity === b.identity || a.identity === '' || b.identity === '');

/**
 * The session under which the cluster remembers the commits of this client. It outlives connections
 * and leaders. docs/internals/sessions.md says when the cluster ends it.
 */
export class Session {
  readonly #random: Random;
  readonly #clientName: string;
  #worksAhead: boolean;
  readonly #without: readonly Mechanism[];
  #clusterId: string;
  /** Undefined until a leader has sent a stamp. Its index is that of the last hello. */
  #known: KnownCluster | undefined;
  #seenIndex = 0;
  #id: number;
  #nonce: Uint8Array;

  constructor(
    random: Random,
    options: {
      readonly clientName: string;
      readonly clusterId?: string | undefined;
      readonly worksAhead?: boolean;
      readonly without?: readonly Mechanism[] | undefined;
      readonly resumes?: SessionTicket;
    },
  ) {
    this.#random = random;
    this.#clientName = options.clientName;
    this.#worksAhead = options.worksAhead ?? false;
    this.#without = options.without ?? [];
    this.#clusterId = options.clusterId ?? '';
    this.#id = options.resumes?.id ?? 0;
    this.#nonce = options.resumes?.nonce ?? random.bytes(NONCE_BYTES);
  }

  /** Continues the session of an earlier worker. To be called before the first hello. */
  resume({
    clusterId,
    session,
    nonce,
    cluster,
    seenIndex,
  }: SessionIntent & { readonly seenIndex: number }): void {
    this.#clusterId = clusterId;
    this.#id = session;
    this.#nonce = nonce;
    this.#known = cluster;
    this.#seenIndex = seenIndex;
  }

  /** The leader delegates only to a session whose last hello has said so. */
  get worksAhead(): boolean {
    return this.#worksAhead;
  }

  workAhead(): void {
    this.#worksAhead = true;
  }

  get ticket(): SessionTicket {
    const identity = this.#known?.identity ?? '';
    return { clusterId: this.#clusterId, identity, id: this.#id, nonce: this.#nonce };
  }

  /** 0: no session is open. */
  get id(): number {
    return this.#id;
  }

  /** The highest log index of the present epoch that the cluster has told. */
  get seenIndex(): number {
    return this.#seenIndex;
  }

  sawIndex(index = 0): void {
    this.#seenIndex = Math.max(this.#seenIndex, index);
  }

  sawLevel(level = 0): void {
    if (this.#known !== undefined && level > this.#known.level) this.#known = { ...this.#known, level };
  }

  /** The cluster as this client has last seen it. Undefined if its leaders have sent no stamp. */
  get known(): KnownCluster | undefined {
    return this.#known && { ...this.#known, index: this.#seenIndex };
  }

  /**
   * The nonce stays the same until the session is open. So if a reply is lost, the retry finds the
   * session that was opened. `relay`: a follower is asked to carry the stream to the leader.
   */
  hello(relay: boolean): Hello {
    const uses = (mechanism: Mechanism): boolean => this.#worksAhead && !this.#without.includes(mechanism);
    return {
      session: this.#id,
      nonce: this.#nonce,
      client: this.#clientName,
      clusterId: this.#clusterId,
      observer: false,
      relay,
      worksAhead: this.#worksAhead,
      takesTurns: uses('time_slices'),
      lends: uses('downgrades'),
      lendsFiles: uses('downgrades') && uses('shared_files'),
      takesFiles: uses('file_delegations'),
      // A leader of RingFS 0.4.0 needs these two.
      takesCredit: true,
      finishesReleases: true,
      levelMax: LEVEL_MAX,
      known: this.known,
    };
  }

  /**
   * From now on, the client accepts only this cluster. A server of another cluster at the same
   * address refuses it. Returns whether a recovery has ended the epoch since the last hello.
   */
  opened({ session, clusterId, cluster, appliedIndex }: HelloReply): boolean {
    const recovered = this.#seenIndex > 0 && (cluster?.epoch ?? '') !== (this.#known?.epoch ?? '');
    this.#id = session;
    this.#clusterId = clusterId;
    if (cluster !== undefined) this.#known = followed(this.#known, cluster);
    // The log of a forced recovery may be shorter.
    if (recovered) this.#seenIndex = 0;
    this.sawIndex(appliedIndex);
    return recovered;
  }

  /** The cluster does not know session `id` any more. Returns false if this was handled before. */
  lost(id: number): boolean {
    if (id === 0 || id !== this.#id) return false;
    this.#id = 0;
    this.#nonce = this.#random.bytes(NONCE_BYTES);
    return true;
  }
}
