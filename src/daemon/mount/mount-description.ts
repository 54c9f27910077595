import path from 'node:path';
import type { WriteMode } from '../../../mount/front-end.ts';
import type { MountDescription } from '../../../mount/inspection.ts';
import { VERSION } from '../../base/version.ts';
import { pathOfSteps } from '../../client/files/subdirectory.ts';
import { squashText } from '../../client/vfs/squash/identity.ts';
import { memoryStatus } from '../../io/os/memory-budget.ts';
import type { TreeClient } from '../../library/tree-client.ts';
import { squashesOf } from './key-binding.ts';
import type { MountOptions } from './mount-client.ts';
import type { Survival } from './survival.ts';

/** What a mount tells of itself, to commands of its owner. */

/** Why the operations of a mount fail or wait. Undefined if it has a leader. */
export function problemOf({ meta }: TreeClient): string | undefined {
  const refused = meta.refusal.error;
  if (refused !== undefined) return `the cluster refuses the key: ${refused.reason}`;
  if (meta.stats().leader !== undefined) return undefined;
  const cause = meta.connectionProblem;
  return `no leader of the metadata cluster answers${cause === undefined ? '' : ` (${cause})`}`;
}

export function describer(
  client: TreeClient,
  driver: string,
  { key, log, squash, hard, mode }: MountOptions & { readonly mode: WriteMode },
  survival: Pick<Survival, 'counts' | 'limit'>,
): () => Promise<MountDescription> {
  const { meta, blocks, files: vfs } = client;
  const files = { keyFile: key && path.resolve(key), logFile: log && path.resolve(log) };
  const squashes = squashesOf(client, squash);
  return async () => ({
    version: VERSION,
    pid: process.pid,
    driver,
    addresses: meta.servers.addresses,
    clusterId: client.clusterId,
    stamp: meta.stamp && { level: meta.stamp.level, firstGuardedIno: meta.stamp.firstGuardedIno },
    directory: pathOfSteps(client.steps),
    squash: squashText(squashes().ofOptions),
    keySquash: squashes().ofKey,
    isHard: hard,
    mode,
    ...files,
    problem: problemOf(client),
    restarts: survival.counts.restarts,
    takeoverLimit: await survival.limit(),
    cacheFailures: blocks.stats().disk.failures,
    memory: memoryStatus(),
    counters: { vfs: vfs.stats(), meta: meta.stats(), blocks: blocks.stats(), memory: process.memoryUsage() },
  });
}
