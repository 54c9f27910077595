import { BloomFilter } from 'bloomfilter';
import type { ErrnoName } from '../../src/base/errno.ts';
import type { Entry } from '../../src/ports/file-system.ts';
import { keyOf } from './dentry-table.ts';

/** One MiB. A full filter only changes the errno of more lookups. */
const FILTER_BITS = 2 ** 23;
const FILTER_HASHES = 2;
/** This version of the protocol came with Linux 6.6, which keeps a dentry after EINTR too. */
const EINTR_FUSE_MINOR_MIN = 39;
/** These errors end a wait, and say nothing about the name. */
const NO_ANSWER: ReadonlySet<ErrnoName> = new Set(['ETIMEDOUT', 'EINTR', 'EAGAIN']);

/**
 * Chooses the errno of a LOOKUP that got no answer. Linux takes most errors for the removal of a
 * name that it has, and unmounts all that is mounted there or below (fuse_dentry_revalidate).
 */
export class FailedLookups {
  /** Every name for which the kernel may have a dentry. */
  readonly #names = new BloomFilter(FILTER_BITS, FILTER_HASHES);
  #harmless: ErrnoName = 'ENOMEM';
  #isInherited = false;

  start(kernelMinor: number): void {
    if (kernelMinor >= EINTR_FUSE_MINOR_MIN) this.#harmless = 'EINTR';
  }

  /** An earlier worker may have told the kernel any name. */
  inherit(): void {
    this.#isInherited = true;
  }

  /** The kernel learns of an existing name. */
  told(entry: Entry): void {
    this.#names.add(keyOf(entry));
  }

  /** Undefined: the error may be passed on as it is. */
  substitute(entry: Entry, code: ErrnoName): ErrnoName | undefined {
    if (!NO_ANSWER.has(code)) return undefined;
    return this.#isInherited || this.#names.test(keyOf(entry)) ? this.#harmless : undefined;
  }
}
