import type { ServerId } from '../../../src/base/ids.ts';
import { RaftMessage, SnapshotPart } from '../../../src/gen/ringfs/v1/raft.ts';
import type { PeerProbe, RaftReceiver, RaftTransport } from '../../../src/ports/raft-transport.ts';

/**
 * Delivers Raft messages between replicas of one process. Messages are encoded, keep their order,
 * and arrive in a later turn of the event loop.
 */
export class MemoryRaftNetwork {
  readonly #receivers = new Map<string, RaftReceiver>();
  readonly #cut = new Set<string>();
  readonly #clusterId: string;
  /** What waits for each paused process. */
  readonly #paused = new Map<string, (() => void)[]>();
  readonly openProbes = new Set<PeerProbe>();
  #inFlight = 0;
  /** Return false to lose a message. */
  filter: (message: RaftMessage) => boolean = () => true;
  /** Snapshot streams started, by receiver. */
  readonly snapshotsTo: string[] = [];
  /** The last part of a snapshot waits for this. */
  snapshotEnd: Promise<void> | undefined;

  /** Replicas that are not at `ID:1`. */
  readonly moved = new Map<string, string>();

  constructor(clusterId: string) {
    this.#clusterId = clusterId;
  }

  /** Number of messages in transit. */
  get inFlight(): number {
    return this.#inFlight;
  }

  attach(id: ServerId, receiver: RaftReceiver): void {
    this.#receivers.set(id, receiver);
  }

  detach(id: ServerId): void {
    this.#receivers.delete(id);
  }

  isolate(id: ServerId): void {
    this.#cut.add(id);
  }

  heal(): void {
    this.#cut.clear();
  }

  pause(id: ServerId): void {
    this.#paused.set(id, []);
  }

  resume(id: ServerId): void {
    const waiting = this.#paused.get(id) ?? [];
    this.#paused.delete(id);
    for (const action of waiting) action();
  }

  /** Runs `action` as soon as the process is not paused. */
  runAt(id: string, action: () => void): void {
    const waiting = this.#paused.get(id);
    if (waiting === undefined) action();
    else waiting.push(action);
  }

  #probe(from: string, to: string): PeerProbe {
    const probe = { isStalled: this.reaches(from, to), close: () => void this.openProbes.delete(probe) };
    this.runAt(to, () => (probe.isStalled = false));
    this.openProbes.add(probe);
    return probe;
  }

  reaches(from: string, to: string): boolean {
    return this.#receivers.has(to) && !this.#cut.has(from) && !this.#cut.has(to);
  }

  addressOf(id: string): string {
    return this.moved.get(id) ?? `${id}:1`;
  }

  transport(from: ServerId): RaftTransport {
    // As in production, messages go only to peers that were set before.
    const peers = new Map<string, string>();
    const isThere = (id: string): boolean => peers.get(id) === this.addressOf(id);
    return {
      send: (messages) =>
        this.#send(
          from,
          messages.filter(({ to }) => isThere(to)),
        ),
      setPeer: (id, address) => void peers.set(id, address),
      removePeer: (id) => void peers.delete(id),
      isConnected: (id) => [...this.#receivers.keys()].some((any) => this.addressOf(any) === peers.get(id)),
      probe: (id) => this.#probe(from, id),
      greet: (id) => isThere(id) && this.#deliver(from, id, []),
      sendSnapshot: (to, parts, signal) => this.#sendSnapshot(from, to, parts, signal),
      close: async () => undefined,
    };
  }

  #send(from: ServerId, messages: readonly RaftMessage[]): void {
    const byReceiver = new Map<string, RaftMessage[]>();
    for (const message of messages) {
      if (!this.filter(message)) continue;
      const copy = RaftMessage.decode(RaftMessage.encode(message).finish());
      const list = byReceiver.get(copy.to);
      if (list === undefined) byReceiver.set(copy.to, [copy]);
      else list.push(copy);
    }
    for (const [to, list] of byReceiver) this.#deliver(from, to, list);
  }

  #deliver(from: ServerId, to: string, messages: readonly RaftMessage[]): void {
    this.#inFlight++;
    setImmediate(() => {
      this.#inFlight--;
      if (!this.reaches(from, to)) return;
      const sender = { id: from, address: this.addressOf(from), clusterId: this.#clusterId };
      const reachedAt = this.addressOf(to);
      this.runAt(to, () => this.#receivers.get(to)?.onMessages(messages, { ...sender, reachedAt }));
    });
  }

  async #sendSnapshot(
    from: ServerId,
    to: ServerId,
    parts: AsyncIterable<SnapshotPart>,
    signal: AbortSignal,
  ): Promise<void> {
    const receiver = this.#receivers.get(to);
    if (receiver === undefined || !this.reaches(from, to)) throw new Error(`${to} is unreachable`);
    this.snapshotsTo.push(to);
    const check = (): void => {
      signal.throwIfAborted();
      if (!this.reaches(from, to)) throw new Error(`${to} is unreachable`);
    };
    const { snapshotEnd } = this;
    async function* wire(): AsyncIterableIterator<SnapshotPart> {
      for await (const part of parts) {
        await new Promise<void>((resolve) => setImmediate(resolve));
        if (part.body?.$case === 'trailer') await snapshotEnd;
        check();
        yield SnapshotPart.decode(SnapshotPart.encode(part).finish());
      }
    }
    await receiver.onSnapshot(wire());
  }
}
