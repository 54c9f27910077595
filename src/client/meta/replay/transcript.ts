import { ERRNO, errnoName, FsError } from '../../../base/errno.ts';
import { crc32 } from '../../../content/checksum.ts';
import { encode } from '../../../core/encode.ts';
import { type MetaReply, MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import { Commit, type CommitResult, type Time } from '../../../gen/ringfs/v1/namespace.ts';
import { KeyRefused } from '../../../ports/key-refused.ts';
import {
  type CommitEnding,
  type CommitRecorder,
  commitRecorder,
  type RecordedCommit,
} from '../../state/commits.ts';
import { type Durable, durable, inheritedOf } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import type { ReplayIntent, ReplayStart } from '../../state/kinds.ts';
import type { CommitBody } from '../commits/commit-entry.ts';
import { SessionEnded } from '../commits/commit-entry.ts';
import type { MetaQuestion } from '../connection/meta-requests.ts';
import type { ReplayPort } from './cluster-access.ts';
import { EpochEnded } from './cluster-access.ts';

/** This program takes another path through a reintegration than the one that has begun it. */
export class Diverged extends EpochEnded {}

type Input = ReplayIntent['input'];
/** Two requests are the same if their names and the digests of their arguments are. */
type Request = Omit<ReplayIntent, 'input'>;

const START: Request = { request: 'start', digest: '' };
const NOW: Request = { request: 'now', digest: '' };
const commit = (digest: string): Request => ({ request: 'commit', digest });
const digestOf = (message: Uint8Array): string => crc32(message).toString(16);

/** Leaves out `uploadedAt`, because each worker uploads the blocks at another time. */
function digestOfStep({ ops, preconditions, replayedAt: time, uid }: CommitBody): string {
  const unnumbered = { session: 0, sequence: 0, ackedBelow: 0, after: 0 };
  return digestOf(
    encode(Commit, { ...unnumbered, ops: [...ops], preconditions: [...preconditions], time, uid }),
  );
}

/** A reintegration repeats its request after these, so they decide nothing. */
const isOutage = (error: FsError): boolean =>
  error instanceof KeyRefused || error.code === 'ETIMEDOUT' || error.code === 'EAGAIN';

/**
 * The inputs of the running reintegration. Its path depends on nothing else. So a successor runs
 * it from the start on the recorded inputs, and reaches the cluster only after the last of them.
 */
export class Transcript {
  readonly #log: IntentLog;
  readonly #records: Durable<'REPLAY'>[];
  /** The inputs of earlier workers that were not used yet. */
  readonly #ahead: ReplayIntent[];
  /** Resolves when `#ahead` has the outcome of their last step. */
  #complete: Promise<unknown> | undefined;

  constructor(log: IntentLog) {
    this.#log = log;
    this.#records = inheritedOf(log, 'REPLAY');
    this.#ahead = [...this.#records];
  }

  /** A step was in flight. If `withdraw` stops it, the reintegration sends it again. */
  inheritStep(step: RecordedCommit, withdraw: (recorder: CommitRecorder) => Promise<unknown>): void {
    const ended = ({ result, maybeApplied }: CommitEnding): void => {
      if (result === undefined && maybeApplied !== true) return;
      this.#addStep(step.purpose.step!, { result, error: new SessionEnded(true) }, this.#ahead);
    };
    this.#complete = withdraw(step.recorder(ended));
  }

  /** Undefined: no earlier worker has begun this reintegration. */
  async inheritedStart(): Promise<ReplayStart | undefined> {
    await this.#complete;
    const input = this.#ahead.shift()?.input;
    return input?.$case === 'start' ? input.value : undefined;
  }

  begin(start: ReplayStart): void {
    this.#log.atomically(() => {
      this.end();
      this.#add(START, { $case: 'start', value: start });
    });
  }

  end(): void {
    this.#ahead.length = 0;
    this.#log.atomically(() => {
      for (const record of this.#records.splice(0)) record.free();
    });
  }

  /** The methods of the result also throw Diverged. */
  over(port: ReplayPort): ReplayPort {
    return {
      ...port,
      ask: (question, value) => this.#ask({ $case: question, value }, () => port.ask(question, value)),
      submit: async (body) => {
        const digest = digestOfStep(body);
        const earlier = this.#next(commit(digest));
        if (earlier !== undefined) return replyOf(earlier) as CommitResult;
        const replayed = (ending: CommitEnding): void => this.#addStep(digest, ending);
        return await port.submit({
          ...body,
          recorder: commitRecorder(this.#log, { step: digest }, replayed),
        });
      },
      now: () => {
        const { input } = this.#next(NOW) ?? this.#add(NOW, { $case: 'now', value: port.now() });
        return input?.value as Time;
      },
      swap: (a, b) => this.#log.atomically(() => this.#once('swap', port.swap, a, b)),
      // It sends releases, so it is no transaction. A second call does no harm.
      onDisplaced: (ino, original) => this.#once('displaced', port.onDisplaced, ino, original),
    };
  }

  async #ask<T>(
    asked: { $case: MetaQuestion; value: unknown },
    ask: () => Promise<{ readonly value: T }>,
  ): Promise<{ value: T }> {
    const digest = digestOf(encode(MetaRequest, { id: 0, body: asked as MetaRequest['body'] }));
    const question = { request: asked.$case, digest };
    const earlier = this.#next(question);
    if (earlier !== undefined) return { value: replyOf(earlier) as T };
    try {
      const { value } = await ask();
      const body = { $case: asked.$case, value } as MetaReply['body'];
      this.#add(question, { $case: 'reply', value: { id: 0, body } });
      return { value };
    } catch (error) {
      if (error instanceof FsError && !isOutage(error)) this.#add(question, inputOf(error));
      throw error;
    }
  }

  #addStep(digest: string, { result, error }: CommitEnding, unused?: ReplayIntent[]): void {
    const reply: Input = result && {
      $case: 'reply',
      value: { id: 0, body: { $case: 'commit', value: result } },
    };
    const input = reply ?? (error && inputOf(error));
    // After a restore of the cluster, the reintegration begins anew.
    if (input === undefined || this.#records.length === 0) return;
    const added = this.#add(commit(digest), input);
    unused?.push(added);
  }

  #once(name: string, effect: (a: number, b: number) => void, a: number, b: number): void {
    const request = { request: name, digest: `${a} ${b}` };
    if (this.#next(request) !== undefined) return;
    effect(a, b);
    this.#add(request, undefined);
  }

  /** A worker of 0.4.0 may still have records of 0.3.0, which have no digests. */
  #next({ request, digest }: Request): ReplayIntent | undefined {
    const earlier = this.#ahead.shift();
    if (earlier === undefined) return undefined;
    if (earlier.request !== request || (earlier.digest || digest) !== digest) throw new Diverged();
    return earlier;
  }

  #add(request: Request, input: Input): ReplayIntent {
    const saved = durable(this.#log, 'REPLAY').update({ ...request, input });
    this.#records.push(saved);
    return saved;
  }
}

function inputOf(error: FsError): Input {
  if (error instanceof SessionEnded) return { $case: 'sessionEnded', value: error.maybeApplied };
  return { $case: 'errno', value: isOutage(error) ? ERRNO.ETIMEDOUT : error.errno };
}

/** Throws what the request has thrown. */
function replyOf({ input }: ReplayIntent): unknown {
  if (input?.$case === 'reply') return input.value.body?.value;
  if (input?.$case === 'sessionEnded') throw new SessionEnded(input.value);
  throw input?.$case === 'errno' ? new FsError(errnoName(input.value)) : new Diverged();
}
