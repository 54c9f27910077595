import { EMPTY_BYTES } from '../../../base/bytes.ts';
import {
  type ChangeQuota,
  type Quota,
  type QuotaId,
  QuotaKind,
  type QuotaList,
  type QuotaStatus,
  type UsagePage,
} from '../../../gen/ringfs/v1/usage.ts';
import type { ClientState } from '../client-state.ts';

/** The quotas of a cluster. Changes need the key of the cluster. Every method throws FsError. */
export class QuotaClient {
  readonly #state: ClientState;

  constructor(state: ClientState) {
    this.#state = state;
  }

  async list(signal?: AbortSignal, flush = true): Promise<QuotaStatus[]> {
    const all: QuotaStatus[] = [];
    for (let end = false; !end; ) {
      const last = all.at(-1)?.quota;
      const page = await this.page(last && { kind: last.kind, id: last.id }, signal, flush);
      all.push(...page.quotas);
      end = page.end;
    }
    return all;
  }

  /** Directories come first, then users, then groups. */
  page(after: QuotaId | undefined, signal?: AbortSignal, flush = true): Promise<QuotaList> {
    return this.#state.ask('listQuotas', { after, unflushed: !flush || undefined }, 'quotas', signal);
  }

  /** The target, even without limits. For a directory, then the quotas above it. */
  async applyingTo(of: QuotaId, signal?: AbortSignal, flush = true): Promise<QuotaStatus[]> {
    return (await this.#state.ask('listQuotas', { of, unflushed: !flush || undefined }, 'quotas', signal))
      .quotas;
  }

  /** Undefined also for a client with a path. */
  async defaultQuota(signal?: AbortSignal): Promise<Quota | undefined> {
    // No page follows the last group, and a page that is not the first waits for no mount.
    const after = { kind: QuotaKind.GROUP, id: 2 ** 32 - 1 };
    return (await this.#state.ask('listQuotas', { after }, 'quotas', signal)).defaultQuota;
  }

  /** All users or groups that own something, or the subdirectories of `ino`. */
  async *usagePages(
    kind: QuotaKind,
    ino: number,
    signal?: AbortSignal,
    flush = true,
  ): AsyncGenerator<UsagePage, void> {
    let after: Uint8Array = EMPTY_BYTES;
    do {
      const request = { kind, ino, after, flush: flush && after.length === 0 };
      const page: UsagePage = await this.#state.ask('listUsage', request, 'quotas', signal);
      yield page;
      after = page.next;
    } while (after.length > 0);
  }

  change(change: ChangeQuota, signal?: AbortSignal): Promise<QuotaStatus> {
    return this.#state.ask('changeQuota', change, 'quotas', signal);
  }
}
