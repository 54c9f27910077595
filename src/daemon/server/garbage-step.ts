import type { GarbageOfCluster, GarbageReply, GarbageRequest } from '../../gen/ringfs/v1/admin.ts';
import type { BlockRole } from './block-role.ts';
import type { MetaRole } from './meta-role.ts';

interface Meta extends Pick<MetaRole, 'server'> {
  readonly replica: Pick<MetaRole['replica'], 'isLeader'>;
  readonly grace: Pick<MetaRole['grace'], 'release'>;
}

/** The part of one server in `ringfs gc`. Throws the errors of its roles. */
export async function garbageStep(
  { meta, block }: { readonly meta: Meta | undefined; readonly block: BlockRole | undefined },
  request: GarbageRequest,
): Promise<GarbageReply> {
  const { dryRun, olderThanMs, historyMs, release, waitMs, resumes, resumesLeader } = request;
  if (resumes === true || meta?.replica.isLeader() !== true) {
    return { node: await garbageOfNode(block, request) };
  }
  // A new command must also cover the deletions since an earlier one began, so it joins no run. Its
  // run waits for the sweep that is under way.
  const call = {
    key: `gc ${dryRun} ${olderThanMs} ${historyMs} ${release}`,
    isNew: resumesLeader !== true,
    shown: dryRun ? undefined : { name: 'gc' },
    waitMs,
  };
  const answer = await meta.server.jobs.ask(call, (_, onSwept) => collect(meta, request, onSwept));
  if ('job' in answer) return { unfinished: answer.job };
  return { cluster: answer.done, node: await garbageOfNode(block, request) };
}

async function collect(
  { server, replica, grace }: Meta,
  { dryRun, olderThanMs, historyMs, release }: GarbageRequest,
  onSwept: (part: number) => void,
): Promise<GarbageOfCluster | undefined> {
  if (dryRun) return await server.garbage(false);
  if (release === true) await server.releaseGarbage();
  await server.sweepPast(historyMs, onSwept);
  if (olderThanMs !== undefined && replica.isLeader()) await grace.release(olderThanMs);
  return await server.garbage(true);
}

async function garbageOfNode(
  block: BlockRole | undefined,
  request: GarbageRequest,
): Promise<GarbageReply['node']> {
  if (block === undefined) return undefined;
  const isDone = request.dryRun || (await block.server.reclaim(request));
  const { nodeId: id, blocks, storedBytes, ...info } = await block.server.info();
  const { fileBytes = 0, deadBytes = 0, deletedBlocks = 0, deletedBytes = 0 } = info;
  const node = { id, blocks, storedBytes, fileBytes, deadBytes, deletedBlocks, deletedBytes };
  return isDone ? node : { ...node, unfinished: true };
}
