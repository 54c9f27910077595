import { RESTING_PING_INTERVAL_MS } from '../../../../base/limits.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { readSession } from '../../session-rows.ts';

/** Twelve pings are missing by then. A change of the leader takes about a second. */
const SILENT_MS_MIN = 3_000;
/** After a failure of a network, all clients are silent. More names would help nobody. */
const NAMED_MAX = 32;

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

/** Names the clients that have a session but send nothing: frozen, asleep, killed or cut off. */
export class SilentClients {
  readonly #state: RowSource;
  readonly #logger: Logger;
  /** The sessions that were logged as silent. */
  readonly #silent = new Set<NamedSession>();

  constructor(state: RowSource, logger: Logger) {
    this.#state = state;
    this.#logger = logger;
  }

  /** Logs the beginning and the end of each silence. Rejects with the errors of the store. */
  async check(sessions: Iterable<NamedSession>, nowMs: number): Promise<void> {
    const isSilent = (session: NamedSession): boolean => silenceOf(session, nowMs) >= SILENT_MS_MIN;
    for (const session of this.#silent) {
      if (isSilent(session)) continue;
      this.#silent.delete(session);
      this.#logger.info(sessionFields(session), 'a silent client answers again');
    }
    const fresh = [...sessions].filter((session) => isSilent(session) && !this.#silent.has(session));
    const named = fresh.slice(0, NAMED_MAX - this.#silent.size);
    for (const session of named) this.#silent.add(session);
    for (const session of named) {
      // A client that was silent before this term has said no hello to this leader.
      session.name ??= (await readSession(this.#state, session.id))?.client;
      this.#logger.warn(
        sessionFields(session),
        'a client is silent; others may wait for its locks and directories',
      );
    }
  }

  /** The session has ended. */
  forget(session: NamedSession): void {
    if (this.#silent.delete(session)) {
      this.#logger.warn(sessionFields(session), 'the session of a silent client has ended');
    }
  }

  /** At most NAMED_MAX, as of the last check. */
  list(nowMs: number): { session: number; name: string; remote: string; silentMs: number }[] {
    return [...this.#silent].flatMap((session) => {
      const { id, name = '', remote = '' } = session;
      const silentMs = silenceOf(session, nowMs);
      return silentMs < SILENT_MS_MIN ? [] : [{ session: id, name, remote, silentMs }];
    });
  }
}
