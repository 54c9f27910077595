import { raceAbort } from '../../../base/async.ts';
import { equalBytes, fromBinary, toBinary, toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { FORM_START_BYTES } from '../../../content/block-form.ts';
import { bucketUrl, formName, formPrefix } from '../../../core/tiers/names.ts';
import { type Bucket, type Form, FormState } from '../../../gen/ringfs/v1/tiers.ts';
import { type ByteRange, type ObjectStore, ObjectStoreError } from '../../../ports/object-store.ts';
import type { FormStore } from './form-store.ts';

const MARKER = 'ringfs-tier.json';
const PROBES = 'probes/';

export interface BucketFormsComponents {
  readonly store: ObjectStore;
  readonly bucket: Bucket;
  /** Of the cluster. Two clusters may have one id, but not one identity. */
  readonly identity: () => string;
  /** Ends all waits for the store. */
  readonly signal: AbortSignal;
}

/**
 * Forms as objects. A marker says which cluster they belong to. Without it the store is not the one
 * that was added, so its lack of an object is an outage and no loss.
 */
export class BucketForms implements FormStore {
  readonly #c: BucketFormsComponents;
  #marked: Promise<void> | undefined;
  /** Why the last request has failed. Undefined: it has not. */
  problem: string | undefined;

  constructor(components: BucketFormsComponents) {
    this.#c = components;
  }

  async write(id: BlockId, form: Form, bytes: Uint8Array): Promise<Form> {
    await this.#use((store) => store.put(formName(id, form), bytes));
    return form;
  }

  read(id: BlockId, form: Form, range?: ByteRange): Promise<Uint8Array | undefined> {
    return this.get(formName(id, form), range);
  }

  get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    return this.#use(async (store) => {
      const bytes = await store.get(name, range);
      if (bytes === undefined) await this.#checkMarker();
      return bytes;
    });
  }

  /** The end of the object shows that none of it is missing. */
  async look(id: BlockId, form: Form): Promise<FormState> {
    try {
      const end = await this.read(id, form, {
        offset: form.size - FORM_START_BYTES,
        length: FORM_START_BYTES,
      });
      return end?.length === FORM_START_BYTES ? FormState.WHOLE : FormState.LOST;
    } catch {
      return FormState.UNAVAILABLE;
    }
  }

  delete(forms: readonly (readonly [BlockId, Form])[]): Promise<void> {
    return this.deleteNames(forms.map(([id, form]) => formName(id, form)));
  }

  deleteNames(names: readonly string[]): Promise<void> {
    return this.#use((store) => store.delete(names));
  }

  /** The names of the forms, from the block whose id begins with `from`. */
  async *names(from: Uint8Array): AsyncIterableIterator<string> {
    const names = this.#c.store.list(formPrefix(''), formPrefix(toHex(from)))[Symbol.asyncIterator]();
    for (
      let next = await this.#use(() => names.next());
      next.done !== true;
      next = await this.#use(() => names.next())
    ) {
      yield next.value;
    }
  }

  /** Asks the store, so that `problem` is up to date. Never rejects. */
  async ping(): Promise<void> {
    await this.#use(() => this.#checkMarker()).catch(() => undefined);
  }

  /**
   * Tries all that a tier needs, and writes the marker. Returns warnings. Throws ObjectStoreError.
   */
  async probe(random: Random): Promise<string[]> {
    const { store, identity } = this.#c;
    if ((await store.get(MARKER)) === undefined) {
      for await (const name of store.list('')) {
        if (!name.startsWith(PROBES)) {
          throw this.#error(`it has other objects, such as ${name}; name an empty prefix`);
        }
      }
      await store.put(MARKER, fromBinary(`${JSON.stringify({ format: 1, identity: identity() })}\n`));
    }
    await this.#checkMarker();
    const [name, bytes] = [`${PROBES}${toHex(random.bytes(8))}`, random.bytes(64)];
    await store.put(name, bytes);
    const part = await store.get(name, { offset: 8, length: 8 });
    for await (const _ of store.list(PROBES)) break;
    await store.delete([name]);
    if (part === undefined || !equalBytes(part, bytes.subarray(8, 16))) {
      throw this.#error('it does not give back what was just written');
    }
    return (await store.warnings?.()) ?? [];
  }

  close(): void {
    this.#c.store.close();
  }

  async #use<T>(request: (store: ObjectStore) => Promise<T>): Promise<T> {
    const { store, signal } = this.#c;
    try {
      this.#marked ??= this.#checkMarker();
      const result = await raceAbort(
        this.#marked.then(() => request(store)),
        signal,
        () => this.#error('the node is stopping'),
      );
      this.problem = undefined;
      return result;
    } catch (error) {
      this.#marked = undefined;
      this.problem = (error as Error).message;
      throw error;
    }
  }

  async #checkMarker(): Promise<void> {
    const bytes = await this.#c.store.get(MARKER);
    if (bytes === undefined) {
      throw this.#error(`${MARKER} is missing: this is another store, or it was emptied`);
    }
    const { format, identity } = parseMarker(bytes);
    if (format !== 1) throw this.#error(`${MARKER} is damaged, or of a later release`);
    if (identity !== this.#c.identity()) {
      throw this.#error('it belongs to another cluster; name another prefix');
    }
  }

  #error(reason: string): ObjectStoreError {
    return new ObjectStoreError(`${bucketUrl(this.#c.bucket)}: ${reason}`);
  }
}

function parseMarker(bytes: Uint8Array): { readonly format?: unknown; readonly identity?: unknown } {
  try {
    return { ...(JSON.parse(toBinary(bytes)) as object) };
  } catch {
    return {};
  }
}
