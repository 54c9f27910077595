import { type Deferred, deferred } from '../../../src/base/async.ts';
import type { DiskFailureKind, DiskProbe, ProbeResult } from '../../../src/ports/disk-probe.ts';

/** A disk whose state a test sets. */
export class FakeProbe implements DiskProbe {
  /** Undefined: the disk works. */
  failure: DiskFailureKind | undefined;
  mountId = 'first';
  tookMs = 1;
  /** What the device counts. */
  writes: number | undefined = 0;
  probes = 0;
  #thawed: Deferred<void> | undefined;

  freeze(): void {
    this.#thawed ??= deferred();
  }

  thaw(): void {
    this.#thawed?.resolve();
    this.#thawed = undefined;
  }

  /** Resolves once the disk is not frozen. */
  async thawed(): Promise<void> {
    await this.#thawed?.promise;
  }

  async probe(onBegin: () => void): Promise<ProbeResult> {
    this.probes++;
    onBegin();
    await this.thawed();
    const { failure: kind, mountId, tookMs } = this;
    return kind === undefined
      ? { outcome: 'works', tookMs, mountId }
      : { outcome: 'fails', kind, reason: `no ${kind}` };
  }

  deviceWrites(): number | undefined {
    return this.writes;
  }

  close(): void {}
}
