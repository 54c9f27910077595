import { conflictName } from '../../../base/conflict-name.ts';
import { unless } from '../../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../../base/ids.ts';
import { dateOf } from '../../../base/instant.ts';
import { copyModeOf, listedName, newNode } from '../../../core/namespace/conflict-nodes.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import type { Attr, MakeNode } from '../../../gen/ringfs/v1/namespace.ts';
import type { VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import * as op from '../op.ts';

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/**
 * Makes the file for unflushed data that has lost its lock. It lies beside the original, and begins
 * with the present content of that. No quota refuses it. Throws FsError.
 */
export async function makeConflictCopy(core: VfsCore, state: InodeState): Promise<Ino> {
  const original = await findNamed(core, state.ino);
  const attr = original ?? state.attr;
  const directory = await findNamed(core, (original && coveringDirectory(original)) || state.directory);
  const parent = (directory?.ino ?? core.root ?? ROOT_INO) as Ino;
  const name = await listedName(attr.ino, async (after, limit) =>
    original && directory ? await core.meta.readdir(parent, after, limit, false) : undefined,
  );
  // The removed directory may have been private.
  const mode = copyModeOf(attr) & (directory === undefined ? ~0o077 : ~0);
  const { ino, keptAs } = await makeBeside(core, { parent, name }, mode, attr);
  if (original !== undefined) await copyContent(core, state.ino, ino);
  core.logger.error(
    { ino: state.ino, directory: parent, keptAs },
    'conflict: data that was written under a lost lock is kept under another name',
  );
  return ino;
}

async function findNamed({ meta }: VfsCore, ino: number): Promise<Attr | undefined> {
  const attr = ino === 0 ? undefined : await meta.getattr(ino as Ino).catch(unless('ESTALE', 'ENOENT'));
  return attr?.nlink === 0 ? undefined : attr;
}

async function makeBeside(
  core: VfsCore,
  { parent, name }: Pick<MakeNode, 'parent' | 'name'>,
  mode: number,
  owner: Attr,
): Promise<{ ino: Ino; keptAs: string }> {
  const when = dateOf(core.meta.now());
  for (let count = 1; ; count++) {
    const keptAs = conflictName(decoder.decode(name), core.meta.host ?? 'a mount', when, count);
    const node = newNode({ parent, name: encoder.encode(keptAs) }, mode, owner);
    const ok = await core.commit([op.makeNode(node)], { credited: true }).catch(unless('EEXIST'));
    if (ok !== undefined) return { ino: ok.results[0]!.ino as Ino, keptAs };
  }
}

/** If the original goes meanwhile, the copy has holes in place of the rest. */
async function copyContent(core: VfsCore, source: Ino, ino: Ino): Promise<void> {
  const size = (await findNamed(core, source))?.size ?? 0;
  for (let offset = 0; offset < size; ) {
    const range = { ino, offset, source, sourceOffset: offset, length: size - offset, clearSuidSgid: false };
    const ok = await core.commit([op.copyRange(range)], { credited: true }).catch(unless('ESTALE', 'ENOENT'));
    offset += ok?.results[0]?.length || size;
  }
}
