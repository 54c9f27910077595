import { BlockStoreError } from '../../../../src/ports/block-store.ts';
import type { DiskProbe, ProbeResult } from '../../../../src/ports/disk-probe.ts';
import type { SimProcess } from '../../harness/world.ts';

/** A frozen disk still serves reads, and a hung one does not. A dead one must be mounted again. */
export const BREAKING_FAULTS = ['frozen', 'hung', 'read-only', 'dead'] as const;
export type DiskFaultKind = (typeof BREAKING_FAULTS)[number] | 'slow';
export type DiskAccess = 'read' | 'write';

const POLL_MS = 100;
const SLOW_CALL_MS = 700;
/** Longer than the time after which a silent disk counts as hung. */
const SLOW_PROBE_MS = 9_000;

/** What is wrong with one simulated disk. */
export class DiskFault {
  kind: DiskFaultKind | undefined;
  /** Files that were opened under an earlier number are dead. */
  mount = 0;
  /** The disk has had a fault other than `slow`. */
  wasBroken = false;

  begin(kind: DiskFaultKind): void {
    this.kind = kind;
    this.wasBroken ||= kind !== 'slow';
  }

  end(): void {
    if (this.kind === 'dead') this.mount++;
    this.kind = undefined;
  }

  get isBroken(): boolean {
    return this.kind !== undefined && this.kind !== 'slow';
  }

  blocks(access: DiskAccess): boolean {
    return this.kind === 'hung' || (this.kind === 'frozen' && access === 'write');
  }

  /** One call of a store that was opened under `mount`. Throws what the real store throws. */
  async pass(process: SimProcess, access: DiskAccess, mount: number): Promise<void> {
    if (this.kind === 'slow') await process.sleep(SLOW_CALL_MS);
    while (this.blocks(access)) await process.sleep(POLL_MS);
    const isDead = this.kind === 'dead' || mount !== this.mount;
    if (access === 'read' && isDead) throw new BlockStoreError('corrupt', 'EIO', { cause: { code: 'EIO' } });
    if (access === 'write' && (isDead || this.kind === 'read-only')) throw new BlockStoreError('io', 'EIO');
  }

  probeOf(process: SimProcess): DiskProbe {
    return {
      probe: async (onBegin): Promise<ProbeResult> => {
        onBegin();
        const startMs = process.nowMs();
        do await process.sleep(this.kind === undefined ? 1 : POLL_MS);
        while (this.blocks('write') || (this.kind === 'slow' && process.nowMs() < startMs + SLOW_PROBE_MS));
        const { kind } = this;
        if (this.isBroken) {
          return { outcome: 'fails', kind: kind === 'dead' ? 'reads' : 'writes', reason: `${kind}` };
        }
        return { outcome: 'works', tookMs: process.nowMs() - startMs, mountId: String(this.mount) };
      },
      // A slow disk is busy with the writes of other programs.
      deviceWrites: () => (this.kind === 'slow' ? process.nowMs() : 0),
      close: () => {},
    };
  }
}
