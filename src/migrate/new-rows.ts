import { createHash } from 'node:crypto';
import { concatBytes } from '../base/bytes.ts';
import { ScratchWriter } from '../core/namespace/check/scratch.ts';
import type { KvStore } from '../ports/kv-store.ts';
import { CliError } from '../text/cli-error.ts';
import { numbered } from '../text/output.ts';
import { convertRows, type NewNameOf } from './convert-rows.ts';
import type { Survey } from './survey.ts';
import { type VerifiedRows, verifyRows } from './verify-rows.ts';
import { ALL_KEYS, type Workspace } from './workspace.ts';

export interface NewRows extends VerifiedRows {
  readonly rows: KvStore;
}

/** Converts and verifies. Throws CliError if something is lost, unless `acceptLoss`. */
export async function newRows(
  old: KvStore,
  surveys: readonly Survey[],
  acceptLoss: boolean,
  workspace: Workspace,
): Promise<NewRows> {
  const newNameOf = await joinNames(surveys, workspace);
  const rows = await convertRows(old, newNameOf, workspace);
  const verified = await verifyRows(old, rows, newNameOf, workspace);
  const { lostBlocks, findings, losses } = verified;
  if (lostBlocks + findings === 0 || acceptLoss) return { ...verified, rows };
  const servers = surveys.map(({ head }) => head.serverId).join(', ') || 'none';
  const what = [
    ...(lostBlocks > 0 ? [`${numbered(lostBlocks, 'block')} without a good copy (servers: ${servers})`] : []),
    ...(findings > 0 ? [`${numbered(findings, 'contradiction')} in the metadata`] : []),
  ];
  throw new CliError(
    `nothing was changed, because the old data has ${what.join(', and ')}:\n  ${losses.join('\n  ')}`,
    'add the surveys of other servers with --with, or convert all the rest with --accept-loss',
  );
}

const keyOf = (oldName: Uint8Array): Uint8Array => concatBytes([Uint8Array.of(1), oldName]);

/** Joins the names of the blocks of all servers. */
async function joinNames(surveys: readonly Survey[], workspace: Workspace): Promise<NewNameOf> {
  const names = await workspace.newStore();
  const writer = new ScratchWriter(names);
  for (const survey of surveys) {
    await survey.eachName(({ oldName, newName }) => writer.put(keyOf(oldName), newName));
  }
  await writer.flush();
  return (oldName) => names.get(keyOf(oldName));
}

/** SHA-256 over rows in key order. */
export async function digestOf(rows: Pick<KvStore, 'scan'>, range = ALL_KEYS): Promise<string> {
  const digest = createHash('sha256');
  for await (const [key, value] of rows.scan(range)) {
    digest.update(`${key.length} ${value.length} `).update(key).update(value);
  }
  return digest.digest('hex');
}
