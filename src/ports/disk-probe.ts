/**
 * - `writes`: a write has failed, but files can be read.
 * - `reads`: reads fail too, or the folder is gone.
 * - `replaced`: the path leads to the data of another server now.
 */
export type DiskFailureKind = 'writes' | 'reads' | 'replaced';

export interface DiskFailure {
  readonly kind: DiskFailureKind;
  /** For people. */
  readonly reason: string;
}

export type ProbeResult =
  /** A full disk works too. `mountId` changes if the files that were open before may be dead. */
  | { readonly outcome: 'works'; readonly tookMs: number; readonly mountId: string }
  | ({ readonly outcome: 'fails' } & DiskFailure)
  /** The process lacks memory, descriptors or threads. That says nothing about the disk. */
  | { readonly outcome: 'unknown'; readonly reason: string };

/** Tests one disk. It waits neither for the thread pool nor for other disks. */
export interface DiskProbe {
  /**
   * Makes one small write durable. `onBegin` is called once the probe waits only for the disk. One
   * call runs at a time. It never rejects, and does not end while the disk hangs.
   */
  probe(onBegin: () => void): Promise<ProbeResult>;
  /**
   * A number that changes whenever the device finishes a write of any process. Undefined if the
   * system does not tell. Touches no disk.
   */
  deviceWrites(): number | undefined;
  close(): void;
}
