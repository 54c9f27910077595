import type { Report } from '../../core/health/types.ts';
import type { PeerHealth, ServerHealth } from '../../gen/ringfs/v1/health.ts';
import type { Clock } from '../../ports/clock.ts';
import { CLIENT_REPORT_AGE_MS_MAX, CLIENT_WITNESSES_MAX, REPORT_AGE_MS_MAX } from './limits.ts';

/** The last report of each server and client. Old ones are dropped when the others are read. */
export class ReportStore {
  readonly #clock: Clock;
  readonly #servers = new Map<string, { readonly health: ServerHealth; readonly atMs: number }>();
  readonly #clients = new Map<string, { readonly peers: readonly PeerHealth[]; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  noteServer(id: string, health: ServerHealth): void {
    this.#servers.set(id, { health, atMs: this.#clock.nowMs() });
  }

  /** The texts that a brief report lacks stay those of the last one. */
  noteBrief(id: string, health: ServerHealth): void {
    const disks = health.disks.map((disk) => {
      const { path = '', error = '' } =
        this.#servers.get(id)?.health.disks.find((d) => d.use === disk.use) ?? {};
      return { ...disk, path, error };
    });
    this.noteServer(id, { ...health, disks });
  }

  noteClient(witness: string, peers: readonly PeerHealth[]): void {
    if (peers.length === 0) this.#clients.delete(witness);
    else if (this.#clients.size < CLIENT_WITNESSES_MAX || this.#clients.has(witness)) {
      this.#clients.set(witness, { peers, atMs: this.#clock.nowMs() });
    }
  }

  servers(): Map<string, Report> {
    const nowMs = this.#clock.nowMs();
    for (const [id, { atMs }] of this.#servers) {
      if (nowMs - atMs > REPORT_AGE_MS_MAX) this.#servers.delete(id);
    }
    return new Map([...this.#servers].map(([id, { health, atMs }]) => [id, { health, ageMs: nowMs - atMs }]));
  }

  clients(): (readonly PeerHealth[])[] {
    const nowMs = this.#clock.nowMs();
    for (const [witness, { atMs }] of this.#clients) {
      if (nowMs - atMs > CLIENT_REPORT_AGE_MS_MAX) this.#clients.delete(witness);
    }
    return [...this.#clients.values()].map(({ peers }) => peers);
  }
}
