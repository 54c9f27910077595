import { ROOT_INO } from '../../../base/ids.ts';
import { type Quota, QuotaKind, type Usage, type UsageStateRow } from '../../../gen/ringfs/v1/usage.ts';
import { DIRECTORY_USAGE, OWNER_USAGE, QUOTA, USAGE_QUEUE, USAGE_STATE } from '../rows.ts';
import type { Rows } from '../types.ts';
import { type Charges, isZero, noUsage, plus } from './charge.ts';
import { directoryUsageKey, ownerUsageKey, quotaKey, USAGE_STATE_KEY, usageQueueKey } from './tables.ts';

const NONE: Usage = noUsage();

/**
 * The rows of usage, for one command. Invariant: the sum of a directory is its own charge, those of
 * its files, and what its subdirectories have reported. So no change walks up the tree.
 */
export class Sums {
  /** The quotas that have gone with their directories. */
  readonly endedQuotas: Quota[] = [];
  /** Their rows, with the limits that they had. */
  readonly endedLimits: Quota[] = [];
  readonly #rows: Rows;
  #state: UsageStateRow;

  constructor(rows: Rows, state: UsageStateRow) {
    this.#rows = rows;
    this.#state = state;
  }

  get state(): UsageStateRow {
    return this.#state;
  }

  setState(changes: Partial<UsageStateRow>): void {
    this.#state = { ...this.#state, ...changes };
    this.#rows.write(USAGE_STATE_KEY, USAGE_STATE, this.#state);
  }

  sumOf(directory: number): Usage {
    return this.#rows.read(directoryUsageKey(directory), DIRECTORY_USAGE)?.sum ?? NONE;
  }

  /** The part of the parent's sum that comes from this directory. */
  reportedBy(directory: number): Usage {
    const row = this.#rows.read(directoryUsageKey(directory), DIRECTORY_USAGE);
    return row?.reported ?? row?.sum ?? NONE;
  }

  /** The directories of `marked` get the mark `index`. */
  add({ directories, owners, moves }: Charges, marked?: ReadonlySet<number>, index = 0): void {
    const changes = moves.length === 0 ? directories : new Map(directories);
    for (const { ino, from, to } of moves) {
      const reported = this.reportedBy(ino);
      changes.set(from, plus(changes.get(from) ?? NONE, reported, -1));
      if (to !== 0) changes.set(to, plus(changes.get(to) ?? NONE, reported));
    }
    for (const { ino, to } of moves) {
      if (to !== 0) continue;
      this.#remove(ino);
      changes.delete(ino);
    }
    for (const [directory, change] of changes) {
      this.addToDirectory(directory, change, marked?.has(directory) === true ? index : undefined);
    }
    for (const directory of marked ?? []) {
      if (!changes.has(directory)) this.addToDirectory(directory, NONE, index);
    }
    for (const [owner, change] of owners) this.#addToOwner(owner, change);
  }

  /** Its row in the queue stays, and is passed over. */
  #remove(directory: number): void {
    const key = directoryUsageKey(directory);
    if (this.#rows.read(key, DIRECTORY_USAGE)?.hasQuota === true) {
      const quota = { kind: QuotaKind.DIRECTORY, id: directory };
      this.endedLimits.push(this.#rows.read(quotaKey(quota), QUOTA) ?? quota);
      this.#rows.del(quotaKey(quota));
      this.setState({ quotas: this.#state.quotas - 1 });
      this.endedQuotas.push(quota);
    }
    this.#rows.del(key);
  }

  addToDirectory(directory: number, change: Usage, mark?: number): void {
    if (mark === undefined && isZero(change)) return;
    const key = directoryUsageKey(directory);
    const row = this.#rows.read(key, DIRECTORY_USAGE);
    const changedAt = (mark ?? 0) > (row?.changedAt ?? 0) ? mark : row?.changedAt;
    if (changedAt === row?.changedAt && isZero(change)) return;
    const before = row?.sum ?? NONE;
    const reported = directory === ROOT_INO ? undefined : (row?.reported ?? before);
    this.#rows.write(key, DIRECTORY_USAGE, {
      ...row,
      sum: storable(plus(before, change)),
      reported,
      changedAt,
    });
    if (reported !== undefined && row?.reported === undefined) this.#enqueue(directory);
  }

  #enqueue(directory: number): void {
    const { queueEnd } = this.#state;
    // No position is used twice.
    this.#rows.knownAbsent(usageQueueKey(queueEnd));
    this.#rows.write(usageQueueKey(queueEnd), USAGE_QUEUE, { directory });
    this.setState({ queueEnd: queueEnd + 1 });
  }

  #addToOwner(owner: number, change: Usage): void {
    if (isZero(change)) return;
    const key = ownerUsageKey(owner);
    const sum = storable(plus(this.#rows.read(key, OWNER_USAGE) ?? NONE, change));
    if (isZero(sum)) this.#rows.del(key);
    else this.#rows.write(key, OWNER_USAGE, sum);
  }
}

/** Only a damaged or saturated sum gets negative. That must not stop the replicas. */
function storable(usage: Usage): Usage {
  const { bytes, files, directories, sizeLow, sizeHigh, links, entries } = usage;
  if (Math.min(bytes, files, directories, sizeLow, sizeHigh, links, entries) >= 0) return usage;
  for (const field of Object.keys(usage) as (keyof Usage)[]) usage[field] = Math.max(0, usage[field]);
  return usage;
}
