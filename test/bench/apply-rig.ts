import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { LEVEL_MAX } from '../../src/core/namespace/level.ts';
import { hashText } from '../../src/core/namespace/row-hash.ts';
import { EntryType, RaftConfState, type RaftEntry } from '../../src/gen/ringfs/v1/raft.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { openMetaStorage } from '../../src/io/rocksdb/meta-storage.ts';
import { Applier, type ApplierComponents } from '../../src/server/meta/raft/applier.ts';
import { StateStore } from '../../src/server/meta/raft/state-store.ts';
import type { Applied } from '../../src/server/meta/replica.ts';

/** The state machine of a server on RocksDB, without Raft and without a network. */
export class ApplyRig {
  readonly #directory: string;
  readonly #state: StateStore;
  readonly #applier: Applier;

  static async open(): Promise<ApplyRig> {
    const directory = mkdtempSync(path.join(tmpdir(), 'ringfs-bench-'));
    const first = { index: 0, term: 1, confState: RaftConfState.decode(new Uint8Array(0)) };
    return new ApplyRig(directory, await StateStore.open(await openMetaStorage(directory), first));
  }

  private constructor(directory: string, state: StateStore) {
    this.#directory = directory;
    this.#state = state;
    const ignore = (): void => undefined;
    this.#applier = new Applier({
      state,
      timers: new SystemTimers(),
      failpoint: ignore,
      gate: { levelMax: LEVEL_MAX, follow: ignore },
      checks: { onStateHash: ignore, onVerdict: ignore },
      faults: { writeUntilSpace: (_: string, write: () => Promise<void>) => write() },
    } as unknown as ApplierComponents);
  }

  /** The hash of all written rows. */
  get hash(): string {
    return hashText(this.#state.applied.stateHash!);
  }

  async apply(index: number, data: Uint8Array): Promise<Applied> {
    const entries: RaftEntry[] = [{ index, term: 1, type: EntryType.NORMAL, data }];
    for (;;) {
      const { load, outcomes } = this.#applier.apply(entries);
      if (load === undefined) return outcomes[0]!;
      await load();
    }
  }

  write(): Promise<void> {
    return this.#applier.beginWrite().then(({ stored }) => stored);
  }

  async close(): Promise<void> {
    await this.#state.close();
    rmSync(this.#directory, { recursive: true });
  }
}
