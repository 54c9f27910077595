import { type Deferred, deferred, Semaphore } from '../../../base/async.ts';
import { concatBytes, fromHex, toHex } from '../../../base/bytes.ts';
import type { BlockId } from '../../../base/ids.ts';
import { FORM_QUESTIONS_MAX, FORMS_PER_REQUEST_MAX } from '../../../core/tiers/limits.ts';
import { BlockErrorCode } from '../../../gen/ringfs/v1/block.ts';
import type { DescentRequest, Milestone } from '../../../gen/ringfs/v1/descent.ts';
import type {
  BlockForm,
  Form,
  FormChange,
  FormsReply,
  FormsRequest,
  FoundObject,
} from '../../../gen/ringfs/v1/tiers.ts';
import { BlockRequestError } from '../wire.ts';
import type { Share } from './tier-view.ts';

/** Sends a request to the metadata leader. Rejects if none answers. */
export type AskForms = (request: FormsRequest) => Promise<FormsReply>;

/** The row of a form, read after log index `index` was applied. */
export interface FormRow extends BlockForm {
  readonly index: number;
}

type ListedForm = BlockForm & { readonly id: BlockId; readonly form: Form };
type Body = NonNullable<FormsRequest['body']>;
type Waiting<T> = { readonly item: T; readonly answer: Deferred<FormRow> }[];

/**
 * The rows of forms, at the leader. Calls that wait at the same time share one request, which is
 * sent after each of them began. All methods throw BlockRequestError UNAVAILABLE.
 */
export class FormRows {
  readonly #ask: AskForms;
  readonly #turn = new Semaphore(1);
  readonly #reads: Waiting<Uint8Array> = [];
  readonly #changes: Waiting<FormChange> = [];

  constructor(ask: AskForms) {
    this.#ask = ask;
  }

  read(id: BlockId): Promise<FormRow> {
    return this.#join(this.#reads, fromHex(id), FORM_QUESTIONS_MAX, (blockIds) => ({
      $case: 'read',
      value: { blockIds },
    }));
  }

  /** Resolves with the row afterwards. The change may have been refused. */
  change(id: BlockId, change: Partial<FormChange>): Promise<FormRow> {
    const whole = {
      blockId: fromHex(id),
      before: undefined,
      after: undefined,
      uploadedAt: 0,
      ofPut: false,
      ...change,
    };
    return this.#join(this.#changes, whole, FORMS_PER_REQUEST_MAX, (changes) => ({
      $case: 'change',
      value: { changes },
    }));
  }

  /** Pages of the forms in a share. One pass may miss dead forms of a block that has several. */
  async *list(share: Share | undefined, dead: boolean): AsyncIterableIterator<ListedForm[]> {
    if (share === undefined) return;
    for (let { from } = share; ; ) {
      const { forms } = await this.#alone({ $case: 'list', value: { ...share, from, dead } });
      if (forms.length === 0) return;
      yield forms.map((row) => ({ ...row, id: toHex(row.blockId) as BlockId, form: row.form! }));
      from = concatBytes([forms.at(-1)!.blockId, Uint8Array.of(0xff)]);
    }
  }

  async forget(forms: readonly BlockForm[]): Promise<void> {
    if (forms.length > 0) await this.#alone({ $case: 'forget', value: { forms: [...forms] } });
  }

  judge(objects: readonly FoundObject[]): Promise<FormsReply> {
    return this.#alone({ $case: 'judge', value: { objects: [...objects] } });
  }

  async descent(value: DescentRequest): Promise<readonly Milestone[]> {
    return (await this.#alone({ $case: 'descent', value })).descent?.milestones ?? [];
  }

  #alone(body: Body): Promise<FormsReply> {
    return this.#turn.run(() => this.#send(body));
  }

  #join<T>(queue: Waiting<T>, item: T, itemsMax: number, bodyOf: (items: T[]) => Body): Promise<FormRow> {
    const answer = deferred<FormRow>();
    const sendAll = async (): Promise<void> => {
      // Calls of the same turn of the event loop go together.
      await Promise.resolve();
      for (const all = queue.splice(0); all.length > 0; ) {
        const taken = all.splice(0, itemsMax);
        try {
          const { forms, index } = await this.#send(bodyOf(taken.map((each) => each.item)));
          for (const [at, each] of taken.entries()) each.answer.resolve({ ...forms[at]!, index });
        } catch (error) {
          for (const each of [...taken, ...all.splice(0)]) each.answer.reject(error);
        }
      }
    };
    if (queue.push({ item, answer }) === 1) void this.#turn.run(sendAll);
    return answer.promise;
  }

  async #send(body: Body): Promise<FormsReply> {
    try {
      return await this.#ask({ body });
    } catch (error) {
      throw new BlockRequestError(
        BlockErrorCode.UNAVAILABLE,
        `no metadata leader answers: ${(error as Error).message}`,
      );
    }
  }
}
