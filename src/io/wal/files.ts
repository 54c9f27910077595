/** The files of a log, as FileLog needs them. Calls reject with the errors of the system. */
export interface LogFiles {
  /** Describes the files in messages. */
  readonly location: string;
  /** The numbers of all files. A number says nothing about the order in the log. */
  list(): Promise<readonly number[]>;
  read(file: number): Promise<Uint8Array>;
  /** Makes a file of `bytes` zeros. Its name and its content are durable afterwards. */
  create(file: number, bytes: number): Promise<void>;
  open(file: number): Promise<LogFile>;
  /** Idempotent. The file may be back after a power failure. */
  remove(file: number): Promise<void>;
}

export interface LogFile {
  /**
   * Resolves when `bytes` are durable. It may replace what follows them in their last block by
   * zeros. One write runs at a time. `mayBlock` is as in KvWriteOptions.
   */
  write(bytes: Uint8Array, offset: number, mayBlock?: boolean): Promise<void>;
  close(): Promise<void>;
}
