import { existsSync } from 'node:fs';
import path from 'node:path';
import { kindOf } from '../admin/old-release.ts';
import { defined } from '../base/assert.ts';
import { fromHex } from '../base/bytes.ts';
import { decodeBlockSync } from '../content/block-coding.ts';
import { ScratchWriter } from '../core/namespace/check/scratch.ts';
import { storedIdentity } from '../daemon/server/identity.ts';
import { type BlockStore, BlockStoreError } from '../ports/block-store.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { withBlockStore } from './new-directory.ts';
import { oldNameOf } from './old-blocks.ts';
import { serverDirectories, whileLocked } from './old-directory.ts';
import { readOldServer } from './old-server.ts';
import { type BlockName, type SurveyContent, type SurveyHead, sumOfNames, writeSurvey } from './survey.ts';
import { ALL_KEYS, type OnProgress, Workspace } from './workspace.ts';

const PAGE_BLOCKS = 256;

/** Writes the survey of one stopped server. Throws CliError. */
export async function surveyToFile(data: string, file: string, onProgress: OnProgress): Promise<SurveyHead> {
  if (!serverDirectories(data).includes(data)) {
    throw usageError(
      `${data} has all servers of its cluster, so it needs no survey`,
      `run: ringfs migrate --data ${data}`,
    );
  }
  if (existsSync(file)) {
    throw new CliError(`${file} exists`, 'a survey is not overwritten: name another file');
  }
  return await Workspace.run(`${file}.scratch`, async (workspace) => {
    const content = await surveyDirectory(data, workspace, onProgress);
    await writeSurvey(file, content);
    return content.head;
  });
}

/**
 * Reads the directory of a stopped server. One that is migrated already gives only the names of its
 * blocks. They are enough for an old dump. Throws CliError.
 */
export async function surveyDirectory(
  dir: string,
  workspace: Workspace,
  onProgress: OnProgress,
): Promise<SurveyContent> {
  if (kindOf(dir) === 'old') return await whileLocked([dir], () => readOldServer(dir, workspace, onProgress));
  const identity = defined(storedIdentity(dir), 'the directory is claimed');
  const { clusterId, serverId } = identity;
  const sorted = await workspace.newStore();
  const writer = new ScratchWriter(sorted);
  if (existsSync(path.join(dir, 'block'))) {
    await withBlockStore(dir, identity, async (store) => {
      for await (const { oldName, newName, length } of namesIn(store)) {
        await writer.put(Uint8Array.of(1, ...oldName), newName);
        onProgress(`reading ${serverId}`, length);
      }
    });
  }
  await writer.flush();
  async function* names(): AsyncIterable<BlockName> {
    for await (const [key, newName] of sorted.scan(ALL_KEYS)) yield { oldName: key.subarray(1), newName };
  }
  return { head: { clusterId, serverId, ...(await sumOfNames(names())) }, names, rows: () => [] };
}

/** Damaged copies are left out. */
async function* namesIn(store: BlockStore): AsyncIterable<BlockName & { readonly length: number }> {
  let page = await store.list(undefined, undefined, PAGE_BLOCKS);
  for (; page.length > 0; page = await store.list(page.at(-1)!.id, undefined, PAGE_BLOCKS)) {
    for (const { id, length } of page) {
      const stored = await store.get(id).catch((error: unknown) => {
        if (!(error instanceof BlockStoreError && error.code === 'corrupt')) throw error;
      });
      const block = stored ? decodeBlockSync(stored) : undefined;
      if (block?.id === id) yield { oldName: oldNameOf(block.data), newName: fromHex(id), length };
    }
  }
}
