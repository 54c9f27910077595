import { ROOT_INO } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { QuotaKind, type Usage, type UsageStateRow } from '../../../gen/ringfs/v1/usage.ts';
import { readU64, TABLE } from '../keys.ts';
import { ATTR, DIRECTORY_USAGE, OWNER_USAGE, QUOTA, USAGE_QUEUE, USAGE_STATE } from '../rows.ts';
import { Charges, isZero, noUsage, plus } from '../usage/charge.ts';
import { isCounted, queueLength } from '../usage/tables.ts';
import type { CheckContext } from './finding.ts';
import { type Scratch, scratchKey, TAG, tagRange } from './scratch.ts';
import { fold, join, type Keyed, rowsOf, taggedRows } from './streams.ts';

/** Partial sums that are kept in memory before they go to the scratch store. */
const PARTS_IN_MEMORY_MAX = 4096;

/** Compares the rows of usage with a recount. */
export async function checkUsage(ctx: CheckContext): Promise<void> {
  const { source, scratch, writer, onFinding } = ctx;
  let state: UsageStateRow | undefined;
  for await (const { value } of rowsOf(source, TABLE.usageState, USAGE_STATE, onFinding)) state = value;
  if (state !== undefined) await recount(ctx, state);
  await sortQueue(ctx, state);
  await sortQuotas(ctx, state);
  await writer.flush();
  const directories = join({
    row: rowsOf(source, TABLE.directoryUsage, DIRECTORY_USAGE, onFinding),
    wanted: totals(scratch, TAG.directoryUsage),
    queued: taggedRows(scratch, tagRange(TAG.usageQueue)),
    quota: taggedRows(scratch, tagRange(TAG.quota)),
  });
  for await (const { key, row, wanted, queued, quota } of directories) {
    const ino = readU64(key, 0);
    const detail = difference(row?.sum, wanted);
    if (detail !== undefined) onFinding({ check: 'usage', ino, detail: `the directory ${detail}` });
    if ((row?.hasQuota === true) !== (quota !== undefined)) {
      onFinding({ check: 'quota', ino, detail: 'the directory and the table of quotas disagree' });
    }
    if (row?.reported !== undefined && queued === undefined) {
      onFinding({ check: 'usage', ino, detail: 'the directory has something to report, and is not queued' });
    }
  }
  const owners = join({
    row: rowsOf(source, TABLE.ownerUsage, OWNER_USAGE, onFinding),
    wanted: totals(scratch, TAG.ownerUsage),
  });
  for await (const { key, row, wanted } of owners) {
    const id = readU64(key, 0);
    const detail = difference(row, wanted);
    const owner = `${id % 2 === 0 ? 'user' : 'group'} ${Math.floor(id / 2)}`;
    if (detail !== undefined) onFinding({ check: 'usage', detail: `${owner} ${detail}` });
  }
}

/** Writes the parts of each sum to the scratch store. Other checks report unreadable rows. */
async function recount({ source, writer }: CheckContext, state: UsageStateRow): Promise<void> {
  let charges = new Charges();
  let part = 0;
  const spill = async (): Promise<void> => {
    const put = (tag: number, id: number, usage: Usage): Promise<void> =>
      writer.put(scratchKey(tag, [id, part]), OWNER_USAGE.encode(usage));
    for (const [ino, usage] of charges.directories) await put(TAG.directoryUsage, ino, usage);
    for (const [id, usage] of charges.owners) await put(TAG.ownerUsage, id, usage);
    charges = new Charges();
    part++;
  };
  const rows = join({
    attr: rowsOf(source, TABLE.inode, ATTR, () => undefined),
    row: rowsOf(source, TABLE.directoryUsage, DIRECTORY_USAGE, () => undefined),
  });
  for await (const { attr, row } of rows) {
    if (attr === undefined) continue;
    if (isCounted(state, attr.ino)) charges.replace(undefined, attr);
    const reported = row?.reported ?? row?.sum;
    if (reported !== undefined && isDirectory(attr) && attr.nlink > 0 && attr.ino !== ROOT_INO) {
      charges.directories.set(attr.parent, plus(charges.directories.get(attr.parent) ?? noUsage(), reported));
    }
    if (charges.directories.size + charges.owners.size >= PARTS_IN_MEMORY_MAX) await spill();
  }
  await spill();
}

async function sortQueue(
  { source, writer, onFinding }: CheckContext,
  state: UsageStateRow | undefined,
): Promise<void> {
  let inside = 0;
  let all = 0;
  for await (const { key, value } of rowsOf(source, TABLE.usageQueue, USAGE_QUEUE, onFinding)) {
    const position = readU64(key, 0);
    all++;
    if (state !== undefined && state.queueHead <= position && position < state.queueEnd) inside++;
    await writer.put(scratchKey(TAG.usageQueue, [value.directory]), Uint8Array.of(1));
  }
  const length = state === undefined ? 0 : queueLength(state);
  if (all === length && inside === length) return;
  onFinding({
    check: 'usage',
    detail: `the queue of length ${length} has ${inside} rows, and ${all - inside} outside`,
  });
}

async function sortQuotas(
  { source, writer, onFinding }: CheckContext,
  state: UsageStateRow | undefined,
): Promise<void> {
  let count = 0;
  for await (const { value } of rowsOf(source, TABLE.quota, QUOTA, onFinding)) {
    count++;
    if (value.kind === QuotaKind.DIRECTORY) {
      await writer.put(scratchKey(TAG.quota, [value.id]), Uint8Array.of(1));
    }
  }
  const counted = state?.quotas ?? 0;
  if (count !== counted) {
    onFinding({ check: 'quota', detail: `${counted} quotas are counted, and ${count} have rows` });
  }
}

async function* totals(scratch: Scratch, tag: number): AsyncIterableIterator<Keyed<Usage>> {
  yield* fold(taggedRows(scratch, tagRange(tag)), 8, noUsage, (sum, { value }) => {
    Object.assign(sum, plus(sum, OWNER_USAGE.decode(value)));
  });
}

function difference(found = noUsage(), wanted = noUsage()): string | undefined {
  if (isZero(plus(found, wanted, -1))) return undefined;
  const field = (Object.keys(wanted) as (keyof Usage)[]).find((each) => found[each] !== wanted[each])!;
  return `counts ${found[field]} as ${field}, the rows come to ${wanted[field]}`;
}
