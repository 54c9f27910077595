import { TakeoverError } from '../../../ports/shared-memory.ts';
import { type Durable, durableCell } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { ClientIntent, SessionIntent, WindowIntent } from '../../state/kinds.ts';
import { Transcript } from './transcript.ts';

/** The parts of the intent log that belong to the metadata client. */
export class MetaRecords {
  readonly log: IntentLog;
  /** Undefined for the first worker. */
  readonly client: ClientIntent | undefined;
  readonly session: Durable<'SESSION'>;
  readonly window: Durable<'WINDOW'>;
  readonly stranded: Durable<'STRANDED'>;
  readonly transcript: Transcript;

  constructor(log: IntentLog) {
    this.log = log;
    this.client = durableCell(log, 'CLIENT').recorded;
    this.session = durableCell(log, 'SESSION');
    this.window = durableCell(log, 'WINDOW');
    this.stranded = durableCell(log, 'STRANDED');
    this.transcript = new Transcript(log);
  }

  /** The session of the last worker, with the numbers that it has used. */
  inheritedSession(): SessionIntent & WindowIntent {
    const session = this.session.recorded;
    if (session === undefined) throw new TakeoverError('the intent log has no session');
    const last = this.window.recorded;
    const window =
      last?.session === session.session ? last : { nextSequence: 1, lastBatch: 0, seenIndex: 0, lastIno: 0 };
    return { ...window, ...session, seenIndex: Math.max(window.seenIndex, session.cluster?.index ?? 0) };
  }
}
