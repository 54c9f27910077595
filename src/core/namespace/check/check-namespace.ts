import { versionRefusal } from '../../../base/format-version.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { readSnapshot } from '../history/read.ts';
import { inodeKey, TABLE } from '../keys.ts';
import { NAMESPACE_VERSIONS } from '../level.ts';
import { SHOWN_SNAPSHOT } from '../mirror/row.ts';
import { readCluster, readCounters } from '../read.ts';
import {
  BLOCK_NODE,
  CLIENTS,
  DESCENT,
  LAST_BACKUPS,
  MIRROR,
  RECLAIM,
  REFRESH_TOKEN,
  SETTING,
} from '../rows.ts';
import type { RowSource } from '../types.ts';
import { checkBlocks, checkChunkIndex } from './content.ts';
import type { CheckContext, OnFinding } from './finding.ts';
import { checkGrants } from './grants.ts';
import { checkPast, checkSnapshots } from './history.ts';
import { checkJournal } from './journal.ts';
import { type Scratch, ScratchWriter } from './scratch.ts';
import { checkSessions } from './sessions.ts';
import { rowsOf } from './streams.ts';
import { checkTiers } from './tiers.ts';
import { checkInodes, checkReachable, sortLinks, type TreeSums } from './tree.ts';
import { checkUsage } from './usage.ts';

/** The totals of a checked state. */
export interface NamespaceSums extends TreeSums {
  readonly blocks: number;
  readonly sessions: number;
  /** Tables with rows that this version does not know. They were not checked. */
  readonly unknownTables: readonly number[];
}

/**
 * Reads all rows of a state that does not change meanwhile, and reports contradictions to
 * FORMAT.md, "Namespace rows". `scratch` must be an empty store. It is used for sorting, so memory
 * does not grow with the number of rows. The state of a cluster that is not initialized has no
 * findings.
 */
export async function checkNamespace(
  source: RowSource,
  scratch: Scratch,
  onFinding: OnFinding,
): Promise<NamespaceSums> {
  const ctx = { source, scratch, writer: new ScratchWriter(scratch), onFinding };
  let treeFindings = 0;
  const onTreeFinding: OnFinding = (finding) => {
    treeFindings++;
    onFinding(finding);
  };
  const ofTree = { ...ctx, onFinding: onTreeFinding };
  await sortLinks(ofTree);
  const sums = await checkInodes(ofTree);
  await checkReachable(ofTree);
  await checkChunkIndex(ctx);
  const pastRows = await checkPast(ctx);
  const { blocks, blockBytes, heldBytes } = await checkBlocks(ctx);
  await checkSnapshots(ctx, { pastRows, heldBytes });
  const sessions = await checkSessions(ctx);
  await checkGrants(ctx);
  await checkJournal(ctx);
  await checkTiers(ctx);
  await checkMirror(ctx);
  // A recount of damaged inodes would only repeat their findings.
  if (treeFindings === 0) await checkUsage(ctx);
  // These rows only have to be decodable.
  for await (const _ of rowsOf(source, TABLE.blockNode, BLOCK_NODE, onFinding));
  for await (const _ of rowsOf(source, TABLE.clients, CLIENTS, onFinding));
  for await (const _ of rowsOf(source, TABLE.descent, DESCENT, onFinding));
  for await (const _ of rowsOf(source, TABLE.refreshToken, REFRESH_TOKEN, onFinding));
  for await (const _ of rowsOf(source, TABLE.settings, SETTING, onFinding));
  for await (const _ of rowsOf(source, TABLE.lastBackups, LAST_BACKUPS, onFinding));
  for await (const _ of rowsOf(source, TABLE.reclaim, RECLAIM, onFinding));
  await checkCluster(ctx, { ...sums, blockBytes });
  return { ...sums, blocks, sessions, unknownTables: await unknownTables(source) };
}

async function checkCluster(
  { source, onFinding }: CheckContext,
  sums: TreeSums & { readonly blockBytes: number },
): Promise<void> {
  const cluster = await readCluster(source);
  if (cluster === undefined) {
    if (sums.inodes > 0) onFinding({ check: 'cluster-row', detail: 'there are inodes and no cluster row' });
    return;
  }
  const wrong = versionRefusal(cluster.formatVersion, NAMESPACE_VERSIONS);
  if (wrong !== undefined) onFinding({ check: 'format-version', detail: `the namespace ${wrong.problem}` });
  if ((await source.get(inodeKey(ROOT_INO))) === undefined) {
    onFinding({ check: 'no-root', ino: ROOT_INO, detail: 'there is no root directory' });
  }
  const counters = await readCounters(source);
  const expect = (what: string, found: number, wanted: number): void => {
    if (found !== wanted) {
      onFinding({ check: 'counters', detail: `${what} is ${found}, the rows come to ${wanted}` });
    }
  };
  expect('the counter of inodes', counters.inodes, sums.inodes);
  expect('the counter of allocated bytes', counters.allocatedBytes, sums.allocatedBytes);
  expect('the counter of reserved bytes', counters.reservedBytes ?? 0, sums.reservedBytes);
  if (counters.blockBytes !== undefined) {
    expect('the counter of bytes in blocks', counters.blockBytes, sums.blockBytes);
  }
  if (counters.nextIno <= sums.inoMax) {
    const detail = `the next inode number is ${counters.nextIno}, but ${sums.inoMax} is in use`;
    onFinding({ check: 'counters', detail });
  }
}

async function unknownTables(source: RowSource): Promise<number[]> {
  const known = new Set<number>(Object.values(TABLE));
  const reserved = new Set<number>([TABLE.keyValue]);
  const found: number[] = [];
  for (let table = 1; table < TABLE.end; table++) {
    if (known.has(table) && !reserved.has(table)) continue;
    const range = { gte: Uint8Array.of(table), lt: Uint8Array.of(table + 1), limit: 1 };
    for await (const _ of source.scan(range)) found.push(table);
  }
  return found;
}

/** A standby must have the snapshot that it shows. */
async function checkMirror({ source, onFinding }: CheckContext): Promise<void> {
  for await (const { value } of rowsOf(source, TABLE.mirror, MIRROR, onFinding)) {
    const moment = (await readSnapshot(source, SHOWN_SNAPSHOT))?.moment ?? 0;
    if (moment === value.shown) continue;
    onFinding({
      check: 'mirror',
      detail: `it shows the moment ${value.shown}, and has a snapshot of ${moment}`,
    });
  }
}
