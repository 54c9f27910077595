import { statSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seededRandom } from '../../../src/base/random.ts';
import {
  localSegmentFiles,
  type SegmentFile,
  type SegmentFiles,
  segmentsIn,
} from '../../../src/io/segments/files.ts';
import type { RecoveryControl } from '../../../src/io/segments/recovery.ts';
import { openSegmentStore, type SegmentStoreOptions } from '../../../src/io/segments/segment-store.ts';
import type { BlockStore } from '../../../src/ports/block-store.ts';
import { VirtualTimers } from '../clock/virtual-timers.ts';
import { MapKvStore } from '../namespace/map-kv-store.ts';
import { RecordingLogger } from '../output/recording-logger.ts';

/** A segment store in its own folder, with an index in memory and injected faults. */
export class SegmentFixture {
  readonly directory: string;
  readonly kv = new MapKvStore();
  readonly logger = new RecordingLogger();
  readonly clock = new VirtualTimers();
  /** Called before every write of a record. Throw to make the write fail. */
  onWrite: ((segment: number, offset: number, bytes: number) => void | Promise<void>) | undefined;
  onSync: ((segment: number) => void | Promise<void>) | undefined;
  onRead: ((segment: number, offset: number, bytes: number) => void | Promise<void>) | undefined;
  syncs = 0;
  opens = 0;
  /** Compaction depends on the free space, so that is not left to the machine of the test. */
  space: SegmentFiles['space'] = async () => ({ totalBytes: 2 ** 40, availableBytes: 2 ** 39 });

  private constructor(directory: string) {
    this.directory = directory;
  }

  static async make(): Promise<SegmentFixture> {
    return new SegmentFixture(await mkdtemp(join(tmpdir(), 'segments-')));
  }

  open(options: Partial<SegmentStoreOptions> = {}, control: RecoveryControl = {}): Promise<BlockStore> {
    return openSegmentStore(
      {
        files: this.#files(),
        kv: this.kv,
        timers: this.clock,
        random: seededRandom(7),
        logger: this.logger,
        ...control,
      },
      { clusterId: 'test', nodeId: 'n1', reserveBytes: 0, ...options },
    );
  }

  path(segment: number): string {
    return join(this.directory, `seg-${String(segment).padStart(8, '0')}.dat`);
  }

  async fileBytes(): Promise<number> {
    const sizes = (await segmentsIn(this.directory)).map((n) =>
      statSync(this.path(n), { throwIfNoEntry: false }),
    );
    return sizes.reduce((sum, stats) => sum + (stats?.size ?? 0), 0);
  }

  async cleanup(): Promise<void> {
    await rm(this.directory, { recursive: true, force: true });
  }

  #files(): SegmentFiles {
    const files = localSegmentFiles(this.directory);
    return {
      ...files,
      create: async (segment) => this.#wrap(segment, await files.create(segment)),
      open: async (segment, mode) => {
        this.opens++;
        return this.#wrap(segment, await files.open(segment, mode));
      },
      space: () => this.space(),
    };
  }

  #wrap(segment: number, file: SegmentFile): SegmentFile {
    return {
      ...file,
      write: async (parts, offset) => {
        const bytes = parts.reduce((sum, part) => sum + part.length, 0);
        await this.onWrite?.(segment, offset, bytes);
        await file.write(parts, offset);
      },
      read: async (into, offset) => {
        await this.onRead?.(segment, offset, into.length);
        return await file.read(into, offset);
      },
      sync: async () => {
        this.syncs++;
        await this.onSync?.(segment);
        await file.sync();
      },
    };
  }
}

export function ioError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
