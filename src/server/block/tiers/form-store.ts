import type { BlockId } from '../../../base/ids.ts';
import type { Form, FormState } from '../../../gen/ringfs/v1/tiers.ts';
import type { ByteRange } from '../../../ports/object-store.ts';

/**
 * Where the forms of one tier are: a bucket, or fragments on block nodes. No method checks a form
 * against the hash of its block. All throw ObjectStoreError if a place that matters does not
 * answer.
 */
export interface FormStore {
  /**
   * Durable when resolved. `form` has the name. Returns it with its fragments, if there are any.
   */
  write(id: BlockId, form: Form, bytes: Uint8Array): Promise<Form>;
  /** Undefined if the form is gone. */
  read(id: BlockId, form: Form, range?: ByteRange): Promise<Uint8Array | undefined>;
  /**
   * Looks whether all parts are there. `deeply`: fragments are compared with their checksums. Never
   * rejects.
   */
  look(id: BlockId, form: Form, deeply?: boolean): Promise<FormState>;
  /** A node that is away keeps its fragments, until its sweep finds them. */
  delete(forms: readonly (readonly [BlockId, Form])[]): Promise<void>;
}
