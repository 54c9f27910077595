import { defined } from '../../../base/assert.ts';
import { GC_GRACE_MS_DEFAULT, RECONCILE_INTERVAL_GRACES } from '../../../base/limits.ts';
import { blockKey, condemnedKey } from '../../../core/namespace/keys.ts';
import { BLOCK, CONDEMNED } from '../../../core/namespace/rows.ts';
import { listForms, readForms, readTiers } from '../../../core/namespace/tiers/read.ts';
import { needsTime } from '../../../core/namespace/tiers/tiers.ts';
import { FORMS_PER_REQUEST_MAX } from '../../../core/tiers/limits.ts';
import { dueBelow, haveOneName, isActive, isSameFragment, tierOf } from '../../../core/tiers/tier.ts';
import type { BlockRow } from '../../../gen/ringfs/v1/rows.ts';
import {
  type BlockForm,
  type Form,
  type FormsReply,
  type FormsRequest,
  type FoundObject,
  type TiersRow,
  type TiersState,
  Verdict,
} from '../../../gen/ringfs/v1/tiers.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { IndexHistory } from '../grace/index-history.ts';
import { proposeCommand } from '../replica/propose.ts';
import { isTransient, type Replica } from '../replica/replica.ts';
import type { GarbageBrake } from './garbage/garbage-brake.ts';
import type { Timeline } from './timeline.ts';

export interface FormServiceComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly timeline: Timeline;
  /** Absent: objects of blocks without a row stay. */
  readonly brake: GarbageBrake | undefined;
  readonly graceMs: () => number;
}

/** Answers block nodes about tiers and forms, for one term of the leader. The nodes do the work. */
export class FormService {
  readonly #c: FormServiceComponents;
  readonly #history = new IndexHistory();
  #floorRaisedMs = Number.NEGATIVE_INFINITY;
  #ticking = false;

  constructor(components: FormServiceComponents) {
    this.#c = components;
  }

  /** For the answer to a report. Undefined if the cluster has never had a tier. */
  async state(): Promise<TiersState | undefined> {
    const { replica, timers } = this.#c;
    const index = replica.appliedIndex();
    const row = await readTiers(replica.state);
    if (row.lastId === 0) return undefined;
    if (row.tiers.length > 0 && !this.#ticking) void this.#tick(row);
    return { row, index, dueBelow: dueBelow(row, timers.wallTime().sec) };
  }

  /** The floor follows the log by the time that an upload has for its commit. Never rejects. */
  async #tick(row: TiersRow): Promise<void> {
    const { replica, timers, logger, graceMs } = this.#c;
    const [nowMs, { sec }] = [timers.nowMs(), timers.wallTime()];
    const lagMs = RECONCILE_INTERVAL_GRACES * Math.min(graceMs(), GC_GRACE_MS_DEFAULT);
    this.#history.note(nowMs, replica.appliedIndex());
    if (nowMs - this.#floorRaisedMs < lagMs / 4 && !needsTime(row, sec)) return;
    this.#ticking = true;
    try {
      const floor = this.#history.before(nowMs - lagMs) ?? 0;
      await proposeCommand(replica, { $case: 'tickTiers', value: { sec, floor } });
      this.#floorRaisedMs = nowMs;
    } catch (error) {
      if (!isTransient(error)) logger.error({ err: error }, 'the time of the tiers was not noted');
    } finally {
      this.#ticking = false;
    }
  }

  /** Throws what Replica.propose throws. */
  async answer(request: FormsRequest): Promise<FormsReply> {
    const { replica } = this.#c;
    const body = defined(request.body, 'a checked request');
    if (body.$case === 'change') await proposeCommand(replica, { $case: 'changeForms', value: body.value });
    if (body.$case === 'forget') await proposeCommand(replica, { $case: 'forgetForms', value: body.value });
    await replica.readBarrier();
    // In this order: the proofs need forms that are at least as new as the index and the floor.
    const index = replica.appliedIndex();
    await replica.waitApplied(index);
    const tiers = await readTiers(replica.state);
    const reply = (forms: BlockForm[]): FormsReply => ({ index, forms, verdicts: [] });
    switch (body.$case) {
      case 'read':
        return reply(await this.#read(tiers, body.value.blockIds));
      case 'change':
        return reply(
          await this.#read(
            tiers,
            body.value.changes.map(({ blockId }) => blockId),
          ),
        );
      case 'list':
        return reply(await listForms(replica.state, body.value, FORMS_PER_REQUEST_MAX));
      case 'forget':
        return reply([]);
      case 'descent':
        return { ...reply([]), descent: await this.#c.timeline.descent(body.value) };
      case 'judge':
        return { index, ...(await this.#judge(tiers, body.value.objects)) };
    }
  }

  async #blocks(ids: readonly Uint8Array[]): Promise<(BlockRow | undefined)[]> {
    return (await this.#c.replica.state.getMany(ids.map(blockKey))).map(
      (bytes) => bytes && BLOCK.decode(bytes),
    );
  }

  async #read(tiers: TiersRow, ids: readonly Uint8Array[]): Promise<BlockForm[]> {
    const [forms, blocks] = await Promise.all([readForms(this.#c.replica.state, ids), this.#blocks(ids)]);
    return ids.map((blockId, at) => {
      const form = forms[at];
      const tier = form && tierOf(tiers, form);
      // Some stores answer before they sync. So copies stay until the floor has passed the form.
      const replacesCopies =
        tier !== undefined && isActive(tier) && (tier.code !== undefined || form!.index < tiers.floor);
      return { blockId, form, live: (blocks[at]?.refs ?? 0) > 0, replacesCopies };
    });
  }

  async #judge(tiers: TiersRow, objects: readonly FoundObject[]): Promise<Omit<FormsReply, 'index'>> {
    const ids = objects.map(({ blockId }) => blockId);
    const [forms, blocks] = await Promise.all([this.#read(tiers, ids), this.#blocks(ids)]);
    const rowless = objects
      .filter((_, at) => blocks[at] === undefined)
      .map((object) => ({ blockId: object.blockId, length: 0, uploadedAt: indexOf(object) }));
    const isReleased =
      rowless.length > 0 && (await this.#c.brake?.allows(rowless, objects.length, tiers.floor - 1)) === true;
    const verdicts = objects.map(async (object, at): Promise<Verdict> => {
      if (names(forms[at]!.form, object)) return Verdict.UNSPECIFIED;
      const [block, isOld] = [blocks[at], indexOf(object) < tiers.floor];
      if (block !== undefined && !(await this.#isMarked(object.blockId, block))) {
        return isOld ? Verdict.SPARE : Verdict.UNNAMED;
      }
      return isOld && (block !== undefined || isReleased) ? Verdict.GARBAGE : Verdict.UNSPECIFIED;
    });
    return { forms, verdicts: await Promise.all(verdicts) };
  }

  async #isMarked(id: Uint8Array, { condemnedAt }: BlockRow): Promise<boolean> {
    const bytes =
      condemnedAt === 0 ? undefined : await this.#c.replica.state.get(condemnedKey(condemnedAt, id));
    return bytes !== undefined && (CONDEMNED.decode(bytes).markedAt ?? 0) > 0;
  }
}

const indexOf = ({ index, fragment }: FoundObject): number => fragment?.index ?? index;

const names = (form: Form | undefined, object: FoundObject): boolean =>
  form !== undefined &&
  haveOneName(form, object) &&
  isSameFragment(form.fragments[object.position], object.fragment);
