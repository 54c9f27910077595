import type { RowSource } from '../types.ts';
import type { Scratch, ScratchWriter } from './scratch.ts';

/**
 * One contradiction in the rows of a state. `check` names the broken rule. The other fields say
 * where.
 */
export interface Finding {
  readonly check: string;
  readonly detail: string;
  readonly ino?: number;
  /** The directory of the entry `name`. */
  readonly parent?: number;
  readonly name?: string;
  /** SHA-256 in hexadecimal. */
  readonly block?: string;
  readonly session?: number;
}

export type OnFinding = (finding: Finding) => void;

/** The rows under check, the store in which checks sort, and where they report. */
export interface CheckContext {
  readonly source: RowSource;
  readonly scratch: Scratch;
  readonly writer: ScratchWriter;
  readonly onFinding: OnFinding;
}
