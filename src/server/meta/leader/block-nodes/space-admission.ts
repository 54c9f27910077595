import { assert } from '../../../../base/assert.ts';
import { count } from '../../../../base/counts.ts';
import { FsError } from '../../../../base/errno.ts';
import { LruMap } from '../../../../base/lru-map.ts';
import { answerKey } from '../../../../core/namespace/keys.ts';
import { needsRoom } from '../../../../core/space/admission.ts';
import { AHEAD_BYTES_PER_MOUNT, SHARED_PACKS_BYTES_PER_MOUNT } from '../../../../core/space/budget.ts';
import type { CommitRequest } from '../../../../gen/ringfs/v1/meta.ts';
import type { Batch, Commit } from '../../../../gen/ringfs/v1/namespace.ts';
import { Chore, type ChoreComponents } from '../../../../ports/chore.ts';
import type { Replica } from '../../replica/replica.ts';

const CHECK_INTERVAL_MS = 250;
/** A full cluster takes new files again with this much room. So its answer does not flicker. */
const ROOM_BYTES_AGAIN = 1024 * 1024;
/** Refused commits that are remembered. A second copy of a commit follows within seconds. */
const REFUSALS_MAX = 16_384;

/**
 * A commit was refused. The log tells only when that begins and ends, because its disk may be full.
 */
export class NoRoomError extends FsError {
  constructor() {
    super('ENOSPC', 'the disks of the metadata servers are full');
  }
}

export interface SpaceAdmissionComponents extends ChoreComponents {
  readonly replica: Replica;
  /** The number of sessions that take delegations. */
  readonly mounts: () => number;
  readonly recallDelegations: () => void;
}

/**
 * Keeps the metadata from filling the disks, in two steps (docs/internals/space.md):
 *
 * 1. While there is still room for all that mounts can have answered ahead, delegations end.
 * 2. Without room, commits that need some are refused before they reach the log.
 *
 * A change that a mount has answered is never refused.
 */
export class SpaceAdmission extends Chore {
  readonly #c: SpaceAdmissionComponents;
  /** Copies of each commit that are admitted and not answered, by session and sequence. */
  readonly #underWay = new Map<string, number>();
  #underWayBytes = 0;
  readonly #refused = new LruMap<string, true>(REFUSALS_MAX);
  #mounts = 0;
  #full = false;
  #grownMs = Number.NEGATIVE_INFINITY;

  constructor(components: SpaceAdmissionComponents) {
    const failure = 'the room of the metadata was not checked';
    super(components, { intervalMs: CHECK_INTERVAL_MS, failure, run: () => this.countMounts() });
    this.#c = components;
  }

  /** Must be called at each hello. After a change of leader, all mounts arrive at once. */
  countMounts(): void {
    this.#mounts = this.#c.mounts();
    this.#check();
  }

  /** The number of sessions that take delegations, as of the last count. */
  get mounts(): number {
    return this.#mounts;
  }

  /** The time of the last commit that needed room. */
  get grownMs(): number {
    return this.#grownMs;
  }

  /** Room for more metadata. 0 while growth is refused. */
  get roomBytes(): number {
    const bytes = this.#c.replica.roomBytes() - 2 * this.#underWayBytes;
    return bytes > (this.#full ? ROOM_BYTES_AGAIN : 0) ? bytes : 0;
  }

  /** Whether there is room for all that mounts may answer ahead, and for one more mount. */
  get allowsDelegations(): boolean {
    return this.roomBytes >= (Math.max(1, this.#mounts) + 1) * AHEAD_BYTES_PER_MOUNT;
  }

  get allowsSharedPacks(): boolean {
    return this.roomBytes >= (this.#mounts + 1) * SHARED_PACKS_BYTES_PER_MOUNT;
  }

  /** Runs `decide`, which puts the changes into the log, or throws NoRoomError. */
  async admit<T>(request: CommitRequest, changes: Commit | Batch, decide: () => Promise<T>): Promise<T> {
    const key = `${changes.session}:${changes.sequence}`;
    this.#check();
    if (this.#refused.peek(key) === true || (this.#full && isRefusable(request, changes))) {
      await this.#refuseUnlessLogged(key, changes);
    }
    const grows =
      'ops' in changes ? needsRoom(changes.ops) : changes.changes.some(({ ops }) => needsRoom(ops));
    if (grows) this.#grownMs = this.#c.timers.nowMs();
    this.#count(key, 1, request.command.length);
    try {
      return await decide();
    } finally {
      this.#count(key, -1, request.command.length);
    }
  }

  /** ENOSPC says that a commit has no effect. So all copies of a commit get the same verdict. */
  async #refuseUnlessLogged(key: string, { session, sequence }: Commit | Batch): Promise<void> {
    if (this.#underWay.has(key)) return;
    const { replica } = this.#c;
    // No copy is admitted during the read, unless that finds an answer too.
    this.#refused.set(key, true);
    await replica.readBarrier();
    if ((await replica.state.get(answerKey(session, sequence))) !== undefined) return;
    throw new NoRoomError();
  }

  #count(key: string, step: 1 | -1, bytes: number): void {
    count(this.#underWay, key, step);
    this.#underWayBytes += step * bytes;
    assert(this.#underWay.size > 0 || this.#underWayBytes === 0, 'only commits under way take room');
  }

  #check(): void {
    const { logger, recallDelegations } = this.#c;
    const full = this.roomBytes === 0;
    if (full && !this.#full) logger.warn({}, 'the disks of the metadata are full: new files are refused');
    if (!full && this.#full) logger.info({}, 'the disks of the metadata have room again');
    this.#full = full;
    if (!this.allowsDelegations) recallDelegations();
  }
}

function isRefusable({ answered }: CommitRequest, changes: Commit | Batch): boolean {
  return answered !== true && 'ops' in changes && needsRoom(changes.ops);
}
