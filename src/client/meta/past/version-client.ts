import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { knownLevel, LEVEL } from '../../../core/namespace/level.ts';
import { SNAPSHOT_REQUEST_BYTES } from '../../../core/namespace/limits.ts';
import type { Milestone } from '../../../gen/ringfs/v1/descent.ts';
import type { LastBackup } from '../../../gen/ringfs/v1/last_backups.ts';
import type { Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type {
  CountLinks,
  FindUnchanged,
  HoldTree,
  HoldTreeReply,
  PathEvent,
  ReadVersions,
  ReadVersionsReply,
  Removal,
  Visitor,
} from '../../../gen/ringfs/v1/versions.ts';
import type { VersionService } from '../../../ports/versions.ts';
import type { ClientState } from '../client-state.ts';

type Names = readonly Uint8Array[];
type Question = NonNullable<ReadVersions['question']>;
export type PathQuestion = Extract<Question, { $case: 'versions' | 'deleted' | 'removal' }>;
export type Answer<Case> = Extract<NonNullable<ReadVersionsReply['answer']>, { $case: Case }>['value'];

/** The questions about one path. The leader and a mount answer them alike, page by page. */
export abstract class PathQuestions {
  protected abstract ask<Q extends PathQuestion>(
    names: Names,
    question: Q,
    signal?: AbortSignal,
  ): Promise<Answer<Q['$case']>>;

  async *versions(names: Names, signal?: AbortSignal, start?: number): AsyncIterable<PathEvent> {
    let before = start;
    do {
      const page = await this.ask(names, { $case: 'versions', value: { before } }, signal);
      yield* page.events;
      before = page.next;
    } while (before !== undefined);
  }

  async *deleted(names: Names, signal?: AbortSignal, start = EMPTY_BYTES): AsyncIterable<PathEvent> {
    for (let after: Uint8Array | undefined = start; after !== undefined; ) {
      const page: Answer<'deleted'> = await this.ask(names, { $case: 'deleted', value: { after } }, signal);
      yield* page.events;
      after = page.next;
    }
  }

  async beforeRemoval(names: Names, signal?: AbortSignal): Promise<Removal | undefined> {
    const removal = await this.ask(names, { $case: 'removal', value: {} }, signal);
    return removal.moment === 0 ? undefined : removal;
  }
}

export class VersionClient extends PathQuestions implements VersionService {
  readonly #state: ClientState;
  readonly #random: Random;
  readonly #visitor: Visitor | undefined;

  constructor(state: ClientState, random: Random, visitor?: Visitor) {
    super();
    this.#state = state;
    this.#random = random;
    this.#visitor = visitor;
  }

  forVisitor(visitor: Visitor): VersionService {
    return new VersionClient(this.#state, this.#random, visitor);
  }

  async links(value: CountLinks, signal?: AbortSignal): Promise<readonly number[] | undefined> {
    return (await this.ask([], { $case: 'links', value }, signal))?.counts;
  }

  async changed(
    from: number,
    to: number | undefined,
    signal?: AbortSignal,
  ): Promise<Set<number> | undefined> {
    const { known, directories } = await this.ask([], { $case: 'changed', value: { from, to } }, signal);
    return known ? new Set(directories) : undefined;
  }

  async unchanged(value: FindUnchanged, signal?: AbortSignal): Promise<Set<number> | undefined> {
    if (knownLevel(this.#state.session.known) < LEVEL.changeMarks) return undefined;
    const { known, directories } = await this.ask([], { $case: 'unchanged', value }, signal);
    return known ? new Set(directories) : undefined;
  }

  async setMilestone(signal?: AbortSignal): Promise<Milestone[]> {
    const request = this.#random.bytes(SNAPSHOT_REQUEST_BYTES);
    const { descent } = await this.#hold({ request, ino: 0, path: '', setMilestone: true }, signal);
    return descent?.milestones ?? [];
  }

  async noteBackup(noteBackup: LastBackup, signal?: AbortSignal): Promise<void> {
    const request = this.#random.bytes(SNAPSHOT_REQUEST_BYTES);
    await this.#hold({ request, ino: 0, path: '', noteBackup }, signal);
  }

  async holding<T>(
    directory: { readonly ino: Ino; readonly path: string },
    work: (snapshot: Snapshot) => Promise<T>,
    signal?: AbortSignal,
  ): Promise<T> {
    const request = this.#random.bytes(SNAPSHOT_REQUEST_BYTES);
    try {
      const { snapshot } = await this.#hold({ ...directory, request }, signal);
      if (snapshot === undefined) throw new FsError('EIO', 'a reply has no snapshot');
      return await work(snapshot);
    } finally {
      // After a failure, the snapshot ends with the session.
      await this.#hold({ request, ino: 0, path: '' }).catch(() => undefined);
    }
  }

  async #hold(request: HoldTree, signal?: AbortSignal): Promise<HoldTreeReply> {
    const deadline = this.#state.deadline('clone', signal);
    return (await this.#state.requests.ask('holdTree', request, deadline)).value;
  }

  protected async ask<Q extends Question>(
    names: Names,
    question: Q,
    signal?: AbortSignal,
  ): Promise<Answer<Q['$case']>> {
    const deadline = this.#state.deadline('history', signal);
    const request = { names: [...names], question, visitor: this.#visitor };
    const { answer } = (await this.#state.requests.ask('readVersions', request, deadline)).value;
    if (answer?.$case !== question.$case) throw new FsError('EIO', 'a reply does not fit its request');
    return answer.value as Answer<Q['$case']>;
  }
}
