import { TakeoverError } from '../../ports/shared-memory.ts';
import { type Durable, durableCell } from './durable.ts';
import type { IntentLog } from './intent-log.ts';
import type { ClientIntent, SessionIntent, WindowIntent } from './kinds.ts';

/** The session of a mount, and what its first worker has learned about the cluster. */
export class SessionRecords {
  /** Undefined for the first worker. */
  readonly client: ClientIntent | undefined;
  readonly session: Durable<'SESSION'>;
  readonly window: Durable<'WINDOW'>;

  constructor(log: IntentLog) {
    this.client = durableCell(log, 'CLIENT').recorded;
    this.session = durableCell(log, 'SESSION');
    this.window = durableCell(log, 'WINDOW');
  }

  /** The session of the last worker, with the numbers that it has used. Throws TakeoverError. */
  inherited(): SessionIntent & WindowIntent {
    const session = this.session.recorded;
    if (session === undefined) throw new TakeoverError('the intent log has no session');
    const last = this.window.recorded;
    const window =
      last?.session === session.session ? last : { nextSequence: 1, lastBatch: 0, seenIndex: 0, lastIno: 0 };
    return { ...window, ...session, seenIndex: Math.max(window.seenIndex, session.cluster?.index ?? 0) };
  }
}
