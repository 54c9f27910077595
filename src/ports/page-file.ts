/**
 * A temporary file for memory that does not fit into the budget. Its calls block, as a page fault
 * does. It is made at the first write. The methods throw Error, with a message for people.
 */
export interface PageFile {
  /** Bytes that were never written are zeros. */
  read(page: Uint8Array, offset: number): void;
  write(page: Uint8Array, offset: number): void;
  /** Drops all content, and frees its space. The file can be used again. */
  clear(): void;
}
