/**
 * A git ref is a file below `refs`, or else a line of `packed-refs`. `git gc` turns the first into
 * the second. So two sides can change one branch in different files, or different branches in one
 * file. A merge by files would then drop a ref, and git would delete its commits later.
 */

import { FsError } from '../base/errno.ts';
import { textOf } from '../client/files/file-info.ts';
import { LocalChanged } from '../ports/local-folder.ts';
import { hashOf } from './content-hash.ts';
import { childOf, parentOf, upFrom } from './entries.ts';
import type { ExecutorComponents } from './executor.ts';
import { REF_CONFLICT } from './git.ts';
import { PACKED_REFS_BYTES_MAX } from './limits.ts';
import type { Step, Trees } from './plan.ts';

type Side = 'local' | 'remote';
type Components = Pick<ExecutorComponents, 'files' | 'local' | 'clock'>;

/** The sides whose `packed-refs` has changed, by the step that it gets. */
const CHANGED: Partial<Record<Step['action'], readonly Side[]>> = {
  upload: ['local'],
  download: ['remote'],
  reconcile: ['local', 'remote'],
};

/** Remote-tracking refs come back with the next fetch. */
const PACKED_REF = /^([0-9a-f]{40,64}) (refs\/(?!remotes\/)(?!.*\.\.)[^\s]+)$/gm;

/**
 * Writes each packed ref that the steps would drop to a file of its own, in the local repository.
 * Returns the files. Runs before the steps, and may run again with the same result.
 */
export async function keepPackedRefs(
  components: Components,
  repository: string,
  trees: Trees,
  steps: ReadonlyMap<string, Step>,
): Promise<{ readonly path: string; readonly copy: string }[]> {
  const file = childOf(repository, 'packed-refs');
  const changed = CHANGED[steps.get(file)?.action ?? 'record'] ?? [];
  if (changed.length === 0) return [];
  const read = async (side: Side, path: string): Promise<string> =>
    trees[side].get(path)?.type === 'file' ? await readText(components, side, path) : '';
  const packed = { local: refsOf(await read('local', file)), remote: refsOf(await read('remote', file)) };
  const winner = changed.includes('remote') ? packed.remote : packed.local;
  const kept: { path: string; copy: string }[] = [];
  for (const side of changed) {
    const other = side === 'local' ? 'remote' : 'local';
    for (const [name, value] of packed[side]) {
      const path = childOf(repository, name);
      if (trees[side].has(path)) continue;
      const loose = trees[other].get(path)?.type === 'file';
      const removed = loose && /^(?:re)?move-/.test(steps.get(path)?.action ?? '');
      const merged = loose && !removed ? (await read(other, path)).trim() : winner.get(name);
      if (merged === value) continue;
      const free = merged === undefined || removed;
      const wasSynced =
        packed[other].get(name) === value || (await hashOf([lineOf(value)])) === trees.synced.get(path)?.hash;
      // The other side has gone on from this value.
      if (wasSynced && !free) continue;
      const copy = free ? path : `${path}${REF_CONFLICT}${value.slice(0, 12)}`;
      if (!trees.local.has(copy) && (await writeRef(components, copy, value)) && !free) {
        kept.push({ path, copy });
      }
    }
  }
  return kept;
}

const lineOf = (value: string): Uint8Array => Buffer.from(`${value}\n`);

const refsOf = (text: string): Map<string, string> =>
  new Map([...text.matchAll(PACKED_REF)].map(([, value = '', name = '']) => [name, value]));

async function readText({ files, local }: Components, side: Side, path: string): Promise<string> {
  if (side === 'local') {
    const bytes = await local.readSmall(path, PACKED_REFS_BYTES_MAX);
    if (bytes === undefined) throw new LocalChanged(path);
    return textOf(bytes);
  }
  if ((await files.stat(path)).size > PACKED_REFS_BYTES_MAX) {
    throw new FsError('EFBIG', `it has more than ${PACKED_REFS_BYTES_MAX} bytes`);
  }
  return await files.readText(path);
}

/** False if the name exists. */
async function writeRef({ local, clock }: Components, path: string, value: string): Promise<boolean> {
  const unlessThere = (thrown: unknown): undefined => {
    if (!(thrown instanceof LocalChanged)) throw thrown;
  };
  const directories = [...upFrom(parentOf(path))].reverse();
  for (const directory of directories) await local.makeDirectory(directory, 0o755).catch(unlessThere);
  const staged = await local.stage(path, [lineOf(value)], {
    mode: 0o644,
    mtimeMs: clock.wallTime().sec * 1000,
  });
  try {
    const placed = await local.place(staged, path, undefined).catch(unlessThere);
    for (const directory of directories) await local.persist(directory);
    return placed !== undefined;
  } finally {
    await local.discard(staged);
  }
}
