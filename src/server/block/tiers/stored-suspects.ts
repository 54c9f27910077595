import { Semaphore } from '../../../base/async.ts';
import { EMPTY_BYTES, equalBytes, fromHex, toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { BLOCK_ID_BYTES } from '../../../base/limits.ts';
import { type Form, SuspectForms } from '../../../gen/ringfs/v1/tiers.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { ObjectStore } from '../../../ports/object-store.ts';

const NAME = 'suspect-forms';

export interface StoredSuspectsComponents {
  readonly notes: ObjectStore;
  readonly logger: Logger;
}

/**
 * Keeps `Forms.suspects` over a restart. No listing shows a damaged object, so the audit would not
 * find it again. The methods never reject: a node with a full disk must go on.
 */
export class StoredSuspects {
  /** The suspects from before the start that were not checked again yet. */
  readonly inherited = new Set<BlockId>();
  readonly #c: StoredSuspectsComponents;
  readonly #suspects: Map<BlockId, Form>;
  readonly #turn = new Semaphore(1);
  #stored: Uint8Array = EMPTY_BYTES;

  /** Adds the stored suspects to `suspects`. */
  constructor(components: StoredSuspectsComponents, suspects: Map<BlockId, Form>) {
    this.#c = components;
    this.#suspects = suspects;
    void this.#attempt('read', () => this.#load());
  }

  get isEmpty(): boolean {
    return this.#stored.length === 0;
  }

  /** Writes only if the suspects have changed. */
  save(): Promise<void> {
    return this.#attempt('store', async () => {
      const forms = Array.from(this.#suspects, ([id, form]) => ({
        blockId: fromHex(id),
        form,
        live: true,
        replacesCopies: false,
      }));
      const bytes = SuspectForms.encode({ forms }).finish();
      if (equalBytes(bytes, this.#stored)) return;
      await this.#c.notes.put(NAME, bytes);
      this.#stored = bytes;
    });
  }

  async #load(): Promise<void> {
    this.#stored = (await this.#c.notes.get(NAME)) ?? EMPTY_BYTES;
    for (const { blockId, form } of SuspectForms.decode(this.#stored).forms) {
      const id = toHex(blockId) as BlockId;
      if (form === undefined || blockId.length !== BLOCK_ID_BYTES || this.#suspects.has(id)) continue;
      this.#suspects.set(id, form);
      this.inherited.add(id);
    }
  }

  #attempt(verb: string, work: () => Promise<void>): Promise<void> {
    return this.#turn.run(work).catch((error: unknown) => {
      this.#c.logger.warn(
        { err: error },
        `could not ${verb} the list of damaged objects; ringfs fsck finds them`,
      );
    });
  }
}
