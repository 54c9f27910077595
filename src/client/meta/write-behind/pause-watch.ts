/** Between two checks whether a turn is in use. */
const POLL_MS = 2;
/** A timer can fire before a request of the kernel is read. So one idle poll proves nothing. */
const IDLE_POLLS_MIN = 2;
/** The part of a turn that may pass in one pause. */
const IDLE_SHARE_MAX = 1 / 4;

/** A time for which this client may keep something that other clients wait for. */
export interface WatchedTurn {
  readonly lengthMs: number;
  /** What a hand-over costs. A shorter pause does not count. */
  readonly handOverMs: number;
  leftMs(): number;
  /** Grows with each use. */
  uses(): number;
  /** Whether a request or a commit of this client is under way. */
  isWaiting(): boolean;
  sleep(ms: number): Promise<void>;
}

/** Resolves with true when the programs of this client pause, and with false when time is up. */
export async function pausesIn(turn: WatchedTurn): Promise<boolean> {
  // Polls are counted, and not their time. A process that stood still could serve no program.
  const pauseMs = Math.min(turn.handOverMs, IDLE_SHARE_MAX * turn.lengthMs);
  const idlePollsMax = Math.max(IDLE_POLLS_MIN, pauseMs / POLL_MS);
  for (let idlePolls = 0; idlePolls < idlePollsMax; ) {
    if (turn.leftMs() <= 0) return false;
    const [before, wasWaiting] = [turn.uses(), turn.isWaiting()];
    await turn.sleep(Math.min(POLL_MS, Math.ceil(turn.leftMs())));
    const isIdle = turn.uses() === before && !wasWaiting && !turn.isWaiting();
    idlePolls = isIdle ? idlePolls + 1 : 0;
  }
  return true;
}
