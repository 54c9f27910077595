import { RESTING_PING_INTERVAL_MS, SESSION_TTL_MS } from '../../../../base/limits.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import type { SilentClient } from '../../../../gen/ringfs/v1/admin.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { type Holdings, readHoldings } from './holdings.ts';

/** Twelve pings are missing by then. A change of the leader takes about a second. */
export const SILENT_MS_MIN = 3_000;
/** After a failure of a network, all clients are silent. More names would help nobody. */
const NAMED_MAX = 32;
/** Sessions whose rows are read in one check. The others follow a second later. */
const READS_PER_CHECK_MAX = 256;

/** A session, as far as it tells an operator where its client runs. */
export interface NamedSession {
  readonly id: number;
  /** As the client calls itself, usually host:pid:mount point. Undefined: not read yet. */
  name: string | undefined;
  /** Address of its last stream to this leader. */
  remote: string | undefined;
  lastContactMs: number;
  /** Pings in a row, on its last stream, that have said that it rests. */
  restingPings: number;
  readonly expired: boolean;
}

/** The time for which a client has been silent, without the pause between the pings of a rest. */
export function silenceOf({ lastContactMs, restingPings }: NamedSession, nowMs: number): number {
  return Math.max(0, Math.floor(nowMs - lastContactMs - (restingPings > 0 ? RESTING_PING_INTERVAL_MS : 0)));
}

/** The fields of a log line about a session. */
export const sessionFields = ({ id, name, remote }: NamedSession): object => ({
  session: id,
  client: name,
  remote,
});

/**
 * Names the clients that have a session but send nothing: frozen, asleep, killed or cut off. A
 * client is named for as long as others may have to wait for it.
 */
export class SilentClients {
  readonly #state: RowSource;
  readonly #logger: Logger;
  readonly #patienceMs: number;
  /** The sessions that were logged as silent. */
  readonly #silent = new Map<NamedSession, Holdings>();

  constructor(state: RowSource, logger: Logger, patienceMs: number) {
    this.#state = state;
    this.#logger = logger;
    this.#patienceMs = patienceMs;
  }

  /** Logs the beginning and the end of each silence. Rejects with the errors of the store. */
  async check(sessions: readonly NamedSession[], nowMs: number): Promise<void> {
    const isSilent = (session: NamedSession): boolean => silenceOf(session, nowMs) >= SILENT_MS_MIN;
    for (const session of this.#silent.keys()) {
      if (isSilent(session)) continue;
      this.#silent.delete(session);
      this.#logger.info(sessionFields(session), 'a silent client answers again');
    }
    const fresh = sessions.filter((session) => isSilent(session) && !this.#silent.has(session));
    for (const [at, session] of fresh.slice(0, READS_PER_CHECK_MAX).entries()) {
      const holdings = await readHoldings(this.#state, session.id);
      if (holdings === undefined || session.expired) continue;
      // A client that was silent before this term has said no hello to this leader.
      session.name ??= holdings.name;
      this.#silent.set(session, holdings);
      if (at >= NAMED_MAX || !this.#isAwaited(session, holdings, nowMs)) continue;
      this.#logger.warn(
        sessionFields(session),
        'a client is silent; others may wait for its locks and directories',
      );
    }
  }

  #isAwaited(session: NamedSession, holdings: Holdings, nowMs: number): boolean {
    const silentMs = silenceOf(session, nowMs);
    return silentMs >= SILENT_MS_MIN && silentMs < Math.max(this.#waitMsOf(holdings), SESSION_TTL_MS);
  }

  /** The silence after which other clients get what the session holds. 0: it holds nothing. */
  #waitMsOf({ isMount, hasLocks, hasDelegations }: Holdings): number {
    if (!hasLocks && !hasDelegations) return 0;
    return isMount ? this.#patienceMs : SESSION_TTL_MS;
  }

  /** The session has ended. */
  forget(session: NamedSession): void {
    if (this.#silent.delete(session)) {
      this.#logger.warn(sessionFields(session), 'the session of a silent client has ended');
    }
  }

  /** At most NAMED_MAX, as of the last check. Those that hold something come first. */
  list(nowMs: number): SilentClient[] {
    return [...this.#silent]
      .filter(([session, holdings]) => this.#isAwaited(session, holdings, nowMs))
      .map(([session, holdings]) => {
        const { id, name = '', remote = '' } = session;
        const silentMs = silenceOf(session, nowMs);
        const { hasLocks, hasDelegations } = holdings;
        return {
          session: id,
          name,
          remote,
          silentMs,
          hasLocks,
          hasDelegations,
          waitMs: this.#waitMsOf(holdings),
        };
      })
      .sort((a, b) => b.waitMs - a.waitMs)
      .slice(0, NAMED_MAX);
  }
}
