import type { MetaReply, MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { ChangeQuota, QuotaId, QuotaStatus } from '../../../gen/ringfs/v1/usage.ts';
import type { ValuesOf } from '../../../ports/rpc.ts';
import type { ClientState } from '../client-state.ts';

/** The quotas of a cluster. Changes need the key of the cluster. Every method throws FsError. */
export class QuotaClient {
  readonly #state: ClientState;

  constructor(state: ClientState) {
    this.#state = state;
  }

  async list(signal?: AbortSignal): Promise<QuotaStatus[]> {
    const all: QuotaStatus[] = [];
    for (let end = false; !end; ) {
      const last = all.at(-1)?.quota;
      const page = await this.#ask('listQuotas', { after: last && { kind: last.kind, id: last.id } }, signal);
      all.push(...page.quotas);
      end = page.end;
    }
    return all;
  }

  /** The target, even without limits. For a directory, then the quotas above it. */
  async applyingTo(of: QuotaId, signal?: AbortSignal): Promise<QuotaStatus[]> {
    return (await this.#ask('listQuotas', { of }, signal)).quotas;
  }

  change(change: ChangeQuota, signal?: AbortSignal): Promise<QuotaStatus> {
    return this.#ask('changeQuota', change, signal);
  }

  async #ask<Q extends 'listQuotas' | 'changeQuota'>(
    question: Q,
    value: ValuesOf<MetaRequest>[Q],
    signal: AbortSignal | undefined,
  ): Promise<ValuesOf<MetaReply>[Q]> {
    return (await this.#state.requests.ask(question, value, this.#state.deadline('quotas', signal))).value;
  }
}
