import { LruMap } from '../../base/lru-map.ts';
import { attemptMs } from '../../base/patience.ts';
import type { OpenClient } from './open-client.ts';

const CHECKS = 10;
/** So many handshakes with a stopped process fail quickly, which is enough to go around it. */
const QUICK_FAILURES = 2;
const ADDRESSES_MAX = 1_024;

/**
 * Ends the attempts to connect that make no progress. Each step of a handshake gets the whole time
 * limit. Silence is counted in checks, so a busy event loop on this side does not shorten it.
 */
export class HandshakeWatch {
  /** Consecutive attempts that the server's kernel has accepted, and its process has not. */
  readonly #unanswered = new LruMap<string, number>(ADDRESSES_MAX);

  /** Returns the function to call when the attempt has ended. */
  watch(
    address: string,
    client: Pick<OpenClient, 'traffic' | 'isAccepted'>,
    timeoutMs: number,
    onSilent: () => void,
  ): () => void {
    const unanswered = this.#unanswered.get(address) ?? 0;
    const acceptedChecks = attemptMs(CHECKS, Math.max(0, unanswered + 1 - QUICK_FAILURES));
    let heardBytes = 0;
    let quiet = 0;
    let isSilent = false;
    const timer = setInterval(() => {
      const { receivedBytes } = client.traffic();
      quiet = receivedBytes > heardBytes ? 0 : quiet + 1;
      heardBytes = Math.max(heardBytes, receivedBytes);
      if (quiet < (client.isAccepted() ? acceptedChecks : CHECKS)) return;
      isSilent = true;
      if (client.isAccepted()) this.#unanswered.set(address, unanswered + 1);
      onSilent();
    }, timeoutMs / CHECKS);
    return () => {
      clearInterval(timer);
      if (!isSilent) this.#unanswered.delete(address);
    };
  }
}
