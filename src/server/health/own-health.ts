import { DISK_TEXT_LENGTH_MAX } from '../../core/rules/health.ts';
import { type DiskHealth, DiskUse, type PeerHealth, type ServerHealth } from '../../gen/ringfs/v1/health.ts';

/** The parts of a process that know something of its health. None of them may wait. */
export interface HealthSources {
  disks(): readonly DiskHealth[];
  /** Age of the unfinished write of the Raft log. It counts for the disk of the metadata. */
  logWaitMs(): number;
  lagMs(): number;
  transfers(): readonly PeerHealth[];
  checks(): readonly PeerHealth[];
  repairing(): boolean;
  mayLead(): boolean;
  leftRing(): boolean;
}

/** What a server says of itself. Each role adds its sources when it opens. */
export class OwnHealth {
  #sources: Partial<HealthSources> = {};

  /** A source replaces an earlier one of the same name. */
  add(sources: Partial<HealthSources>): void {
    this.#sources = { ...this.#sources, ...sources };
  }

  report(): ServerHealth {
    const { disks, logWaitMs, lagMs, transfers, checks, repairing, mayLead, leftRing } = this.#sources;
    return {
      disks: (disks?.() ?? []).map((disk) => ({
        ...disk,
        waitingMs: Math.max(disk.waitingMs, disk.use === DiskUse.METADATA ? (logWaitMs?.() ?? 0) : 0),
        path: disk.path.slice(-DISK_TEXT_LENGTH_MAX),
        error: disk.error.slice(0, DISK_TEXT_LENGTH_MAX),
      })),
      lagMs: lagMs?.() ?? 0,
      transfers: [...(transfers?.() ?? [])],
      checks: [...(checks?.() ?? [])],
      repairing: repairing?.() ?? false,
      mayLead: mayLead?.() ?? false,
      leftRing: leftRing?.() ?? false,
    };
  }
}
