import { EMPTY_BYTES } from '../../../../base/bytes.ts';
import { FsError } from '../../../../base/errno.ts';
import { blockKey } from '../../../../core/namespace/keys.ts';
import { listOrphans } from '../../../../core/namespace/read.ts';
import { BLOCK } from '../../../../core/namespace/rows.ts';
import { readTiers } from '../../../../core/namespace/tiers/read.ts';
import type { ErasedGarbage } from '../../../../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../../../../gen/ringfs/v1/meta.ts';
import type { BlockCopy } from '../../../../gen/ringfs/v1/namespace.ts';
import { proposeCommand } from '../../replica/propose.ts';
import type { GarbageCollector } from '../garbage/garbage-collector.ts';
import type { RepackerComponents } from '../garbage/repacker.ts';
import type { Sweeper } from '../snapshots/sweeper.ts';
import { ERASE_ROUNDS_MAX } from './limits.ts';
import { type ReapWait, untilReaped } from './orphans.ts';
import { PackEraser } from './pack-eraser.ts';

/** The next copies of a node after the block `after`; none at the end. Throws if it is silent. */
export type ListCopies = (address: string, after: Uint8Array, signal: AbortSignal) => Promise<BlockCopy[]>;

export interface EraseComponents extends RepackerComponents, ReapWait {
  readonly sweeper: Sweeper;
  readonly garbage: GarbageCollector;
  readonly nodes: () => Promise<readonly BlockNodeState[]>;
  readonly listCopies: ListCopies;
}

/** More orphans than this are not waited for. */
const ORPHANS_MAX = 500_000;
const FORMS_SILENCE_MS = 30_000;
const FORMS_POLL_MS = 200;

/**
 * Deletes all that no file and no kept version refers to, and checks that no node has it any more.
 * It needs no memory of a purge, so a new leader simply does it again. Throws FsError EAGAIN, and
 * what Replica.propose throws.
 */
export async function eraseGarbage(c: EraseComponents): Promise<ErasedGarbage> {
  const { replica, sweeper, garbage } = c;
  await replica.readBarrier();
  const orphans = (await listOrphans(replica.state, 0, ORPHANS_MAX)).map(({ ino }) => ino);
  const openFiles = await untilReaped(replica.state, c, orphans);
  if (!(await sweeper.sweepAll())) {
    c.signal.throwIfAborted();
    throw new FsError('EAGAIN', 'the leader could not remove the past that is no longer kept');
  }
  const packsLeft = await new PackEraser(c).run();
  const index = replica.appliedIndex();
  for (let round = 1; ; round++) {
    await garbage.deleteNow();
    const nodesLeft: string[] = [];
    let mayHelp = false;
    for (const { info, alive } of await c.nodes()) {
      if (info === undefined) continue;
      const strays = alive ? await condemnStrays(c, info.address, index) : undefined;
      if (strays !== 0) nodesLeft.push(info.id);
      mayHelp ||= (strays ?? 0) > 0;
    }
    if (mayHelp && round < ERASE_ROUNDS_MAX) continue;
    return { index, openFiles, packsLeft, nodesLeft, tiersLeft: await untilFormsAreDeleted(c) };
  }
}

/**
 * Returns the tiers whose dead forms do not become fewer. The sweeps of the nodes find the rest.
 */
async function untilFormsAreDeleted({ replica, timers, signal }: EraseComponents): Promise<string[]> {
  if ((await readTiers(replica.state)).tiers.length === 0) return [];
  const value = { sec: timers.wallTime().sec, floor: Number.MAX_SAFE_INTEGER };
  await proposeCommand(replica, { $case: 'tickTiers', value });
  for (let [fewest, sinceMs] = [Number.POSITIVE_INFINITY, 0]; ; ) {
    const left = (await readTiers(replica.state)).tiers.filter(({ use }) => use?.deadForms !== 0);
    const forms = left.reduce((sum, { use }) => sum + (use?.deadForms ?? 0), 0);
    if (forms < fewest) [fewest, sinceMs] = [forms, timers.nowMs()];
    if (forms === 0 || timers.nowMs() - sinceMs > FORMS_SILENCE_MS) return left.map(({ name }) => name);
    await timers.sleep(FORMS_POLL_MS, signal);
  }
}

/**
 * Counts the copies of a node that were garbage at `index`, and condemns those without a row: the
 * node may have been away when their blocks were deleted. Undefined: it does not answer.
 */
async function condemnStrays(
  c: EraseComponents,
  address: string,
  index: number,
): Promise<number | undefined> {
  const { replica, garbage, listCopies, signal } = c;
  let strays = 0;
  for (let after = EMPTY_BYTES; ; ) {
    const page = await listCopies(address, after, signal).catch(() => undefined);
    signal.throwIfAborted();
    if (page === undefined) return undefined;
    if (page.length === 0) return strays;
    const old = page.filter(({ uploadedAt }) => uploadedAt <= index);
    const rows = await replica.state.getMany(old.map(({ blockId }) => blockKey(blockId)));
    const found = rows.map((row) => row && BLOCK.decode(row));
    strays += found.filter((row) => row === undefined || (row.refs === 0 && row.condemnedAt <= index)).length;
    if (found.includes(undefined)) await garbage.reconcile(page, index);
    after = page.at(-1)!.blockId;
  }
}
