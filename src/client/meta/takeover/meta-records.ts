import { TakeoverError } from '../../../ports/shared-memory.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { ClientIntent, SessionIntent, StrandedIntent, WindowIntent } from '../../state/kinds.ts';
import type { IntentSlot } from '../../state/table.ts';
import { Transcript } from './transcript.ts';

/** The parts of the intent log that belong to the metadata client. */
export class MetaRecords {
  readonly log: IntentLog;
  /** Undefined for the first worker. */
  readonly client: ClientIntent | undefined;
  readonly session: IntentSlot<SessionIntent>;
  readonly window: IntentSlot<WindowIntent>;
  readonly stranded: IntentSlot<StrandedIntent>;
  readonly transcript: Transcript;

  constructor(log: IntentLog) {
    this.log = log;
    this.client = log.slot('CLIENT').inherited;
    this.session = log.slot('SESSION');
    this.window = log.slot('WINDOW');
    this.stranded = log.slot('STRANDED');
    this.transcript = new Transcript(log);
  }

  /** The session of the last worker, with the numbers that it has used. */
  inheritedSession(): SessionIntent & WindowIntent {
    const session = this.session.inherited;
    if (session === undefined) throw new TakeoverError('the intent log has no session');
    const last = this.window.inherited;
    const window =
      last?.session === session.session ? last : { nextSequence: 1, lastBatch: 0, seenIndex: 0, lastIno: 0 };
    return { ...window, ...session, seenIndex: Math.max(window.seenIndex, session.cluster?.index ?? 0) };
  }
}
