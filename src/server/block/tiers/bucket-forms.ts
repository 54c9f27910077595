import { raceAbort } from '../../../base/async.ts';
import { equalBytes, toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { FORM_START_BYTES } from '../../../content/block-form.ts';
import { formName, formPrefix } from '../../../core/tiers/names.ts';
import { type Form, FormState } from '../../../gen/ringfs/v1/tiers.ts';
import { type ByteRange, type ObjectStore, ObjectStoreError } from '../../../ports/object-store.ts';
import { BlockRequestError } from '../wire.ts';
import { BucketMarker, type BucketMarkerComponents, bucketError } from './bucket-marker.ts';
import type { FormStore } from './form-store.ts';

const PROBES = 'probes/';

export interface BucketFormsComponents extends BucketMarkerComponents {
  /** Ends all waits for the store. */
  readonly signal: AbortSignal;
}

/**
 * Forms as objects. A marker says which cluster they belong to. Without it the store is not the one
 * that was added, so its lack of an object is an outage and no loss. Each write and each delete
 * passes here, and is refused unless this cluster is the owner.
 */
export class BucketForms implements FormStore {
  readonly #c: BucketFormsComponents;
  readonly marker: BucketMarker;
  #marked: Promise<unknown> | undefined;
  /** Why the last request has failed. Undefined: it has not. */
  problem: string | undefined;

  constructor(components: BucketFormsComponents) {
    this.#c = components;
    this.marker = new BucketMarker(components);
  }

  async write(id: BlockId, form: Form, bytes: Uint8Array): Promise<Form> {
    if (!(await this.isOwned())) throw new ObjectStoreError(this.marker.refusal);
    await this.#use((store) => store.put(formName(id, form), bytes));
    return form;
  }

  read(id: BlockId, form: Form, range?: ByteRange): Promise<Uint8Array | undefined> {
    return this.get(formName(id, form), range);
  }

  get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    return this.#use(async (store) => {
      const bytes = await store.get(name, range);
      if (bytes === undefined) await this.marker.read();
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

  async delete(forms: readonly (readonly [BlockId, Form])[]): Promise<void> {
    await this.deleteNames(forms.map(([id, form]) => formName(id, form)));
  }

  /** Resolves with false if the objects stay, because another cluster is the owner. */
  deleteNames(names: readonly string[]): Promise<boolean> {
    return this.#use(async (store) => {
      if (!(await this.marker.isOwner())) return false;
      await store.delete(names);
      return true;
    });
  }

  /** Whether this cluster may change the bucket. It asks the store only if it has not yet. */
  async isOwned(): Promise<boolean> {
    const { standing } = this.marker;
    return standing === undefined ? await this.#use(() => this.marker.isOwner()) : standing === 'owner';
  }

  /** Looks who the owner is. One node of the owner also renews the claim. */
  async claim(): Promise<void> {
    await this.#use<unknown>(() => (this.#c.view.isFirst ? this.marker.renew() : this.marker.isOwner()));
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
    await this.#use(() => this.marker.read()).catch(() => undefined);
  }

  /**
   * Tries all that a tier needs, and marks the prefix if it `mayBeNew`. Returns warnings. Throws
   * ObjectStoreError.
   */
  async probe(random: Random, mayBeNew: boolean): Promise<string[]> {
    const { store } = this.#c;
    if (mayBeNew && !(await this.marker.exists())) {
      for await (const name of store.list('')) {
        if (!name.startsWith(PROBES)) {
          throw this.#error(`it has other objects, such as ${name}; name an empty prefix`);
        }
      }
      await this.marker.create();
    }
    if (!(await this.marker.isOwner())) return [this.marker.refusal ?? 'this cluster only reads the bucket'];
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
      this.#marked ??= this.marker.read();
      const result = await raceAbort(
        this.#marked.then(() => request(store)),
        signal,
        () => this.#error('the node is stopping'),
      );
      this.problem = undefined;
      return result;
    } catch (error) {
      this.#marked = undefined;
      // The lack of a leader is no problem of the bucket.
      if (!(error instanceof BlockRequestError)) this.problem = (error as Error).message;
      throw error;
    }
  }

  #error(reason: string): ObjectStoreError {
    return bucketError(this.#c.bucket, reason);
  }
}
