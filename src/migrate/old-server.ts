import path from 'node:path';
import type { StoredIdentity } from '../daemon/server/identity.ts';
import { OldBlocks } from './old-blocks.ts';
import { hasOldMetadata, oldIdentity } from './old-directory.ts';
import { readOldMetadata } from './old-metadata.ts';
import { type SurveyContent, sumOfNames } from './survey.ts';
import { ALL_KEYS, type OnProgress, type Workspace } from './workspace.ts';

/** Everything in a data directory of the old release. */
export interface OldServer extends SurveyContent {
  readonly dir: string;
  readonly identity: StoredIdentity;
  readonly blocks: OldBlocks;
}

/** Reads and checks a directory, and changes nothing in it. Throws CliError. */
export async function readOldServer(
  dir: string,
  workspace: Workspace,
  onProgress: OnProgress,
): Promise<OldServer> {
  const identity = oldIdentity(dir);
  const { clusterId, serverId } = identity;
  const folder = path.join(dir, 'meta');
  const meta = hasOldMetadata(dir) ? await readOldMetadata(folder, identity, workspace) : undefined;
  const blocks = await OldBlocks.scan(
    path.join(dir, 'block'),
    clusterId,
    await workspace.newStore(),
    (bytes) => onProgress(`reading ${serverId}`, bytes),
  );
  const good = meta !== undefined && 'end' in meta ? meta : undefined;
  const about = good === undefined ? meta : { end: good.end };
  return {
    dir,
    identity,
    blocks,
    head: { clusterId, serverId, ...(await sumOfNames(blocks.names())), ...about },
    names: () => blocks.names(),
    rows: () => good?.rows.scan(ALL_KEYS) ?? [],
  };
}
