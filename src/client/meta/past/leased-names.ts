import { SNAPSHOT_NAMES_INO } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { CacheToken } from '../cache/meta-cache.ts';
import type { ClientState } from '../client-state.ts';

/** No recall tells that a moment has expired, or that the rights of a key have changed. */
export const NAME_CACHED_MS = 1_000;
/** A path through `.snapshots` needs two answers. */
const ANSWERS_MAX = 256;

interface Kept<T> {
  readonly answer: T;
  readonly token: CacheToken;
  readonly askedMs: number;
}

/** Answers about names of the past, while the leader leases them. See docs/internals/past.md. */
export class LeasedNames<T extends { readonly leased?: boolean | undefined }> {
  readonly #state: Pick<ClientState, 'cache' | 'lease' | 'runningTime'>;
  readonly #kept = new LruMap<string, Kept<T>>(ANSWERS_MAX);

  constructor(state: Pick<ClientState, 'cache' | 'lease' | 'runningTime'>) {
    this.#state = state;
  }

  async get(question: string, ask: () => Promise<T>): Promise<T> {
    const { cache, lease, runningTime } = this.#state;
    const askedMs = runningTime.nowMs();
    const kept = this.#kept.get(question);
    const isRecent = kept !== undefined && askedMs - kept.askedMs < NAME_CACHED_MS;
    if (isRecent && lease.held && cache.hasKept([SNAPSHOT_NAMES_INO], kept.token)) return kept.answer;
    const token = cache.token();
    const answer = await ask();
    if (answer.leased === true) this.#kept.set(question, { answer, token, askedMs });
    else this.#kept.delete(question);
    return answer;
  }
}
