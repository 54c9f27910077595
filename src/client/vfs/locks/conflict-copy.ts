import { conflictName } from '../../../base/conflict-name.ts';
import { unless } from '../../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../../base/ids.ts';
import { dateOf } from '../../../base/instant.ts';
import {
  copyModeOf,
  listedName,
  newNode,
  nodeOfClient,
  PRIVATE_COPY_MODE,
  refugesOf,
} from '../../../core/namespace/conflict-nodes.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import { usersOf } from '../../../core/rules/permissions/key-rights.ts';
import type { Attr, ClientRights, MakeNode } from '../../../gen/ringfs/v1/namespace.ts';
import type { CommitRequest, VfsCore } from '../core.ts';
import type { InodeState } from '../inode-state.ts';
import * as op from '../op.ts';

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/**
 * Makes the file for unflushed data that has lost its lock, or the right to its file. It lies
 * beside the original, and begins with the present content of that, as far as the key may make and
 * read these. No quota refuses it. Throws FsError.
 */
export async function makeConflictCopy(core: VfsCore, state: InodeState): Promise<Ino> {
  const original = await findNamed(core, state.ino);
  const attr = original ?? state.attr;
  const directory = await findNamed(core, (original && coveringDirectory(original)) || state.directory);
  const parent = (directory?.ino ?? core.root ?? ROOT_INO) as Ino;
  const name = await listedName(attr.ino, async (after, limit) =>
    original && directory
      ? await core.meta.readdir(parent, after, limit, false).catch(unless('EACCES'))
      : undefined,
  );
  // The removed directory may have been private.
  const mode = copyModeOf(attr) & (directory === undefined ? ~0o077 : ~0);
  const rights = core.options.mountRights?.();
  const users = rights && usersOf(rights);
  const node = newNode({ parent, name }, mode, attr);
  const own = nodeOfClient({ ...node, mode: PRIVATE_COPY_MODE, uid: state.writer ?? 0 }, rights);
  // The writer may have lost the right to the original, and must be able to read her own bytes.
  const isOwn = users !== undefined && (state.isDenied || !users.has(attr.uid));
  const beside = isOwn ? own : nodeOfClient(node, rights);
  const { ino, ...place } =
    rights === undefined || users === undefined
      ? await make(core, beside)
      : await makeFirst(core, [
          ...(directory === undefined ? [] : [beside]),
          ...(await refuges(core, rights)).map((refuge) => ({ ...own, parent: refuge })),
        ]);
  if (original !== undefined) await copyContent(core, state.ino, ino).catch(unless('EACCES'));
  const cause = state.isDenied ? 'the key may no longer write' : 'was written under a lost lock';
  core.logger.error({ ino: state.ino, ...place }, `conflict: data that ${cause} is kept under another name`);
  return ino;
}

async function findNamed({ meta }: VfsCore, ino: number): Promise<Attr | undefined> {
  const attr =
    ino === 0 ? undefined : await meta.getattr(ino as Ino).catch(unless('ESTALE', 'ENOENT', 'EACCES'));
  return attr?.nlink === 0 ? undefined : attr;
}

function refuges({ meta }: VfsCore, rights: ClientRights): Promise<number[]> {
  return refugesOf(rights, async (parent, name) => {
    const found = await meta.lookup(parent as Ino, name).catch(unless('ENOENT', 'ENOTDIR', 'EACCES'));
    return found?.ino;
  });
}

const asked = ({ options }: VfsCore): CommitRequest => ({
  credited: true,
  mayBeRefused: () => options.mountRights?.() !== undefined,
});

interface Made {
  readonly ino: Ino;
  readonly directory: number;
  readonly keptAs: string;
}

/** Makes the first of the nodes that the key may make. */
async function makeFirst(core: VfsCore, nodes: readonly MakeNode[]): Promise<Made> {
  for (const node of nodes.slice(0, -1)) {
    const made = await make(core, node).catch(unless('EACCES', 'ENOTDIR'));
    if (made !== undefined) return made;
  }
  return await make(core, nodes.at(-1)!);
}

async function make(core: VfsCore, node: MakeNode): Promise<Made> {
  const when = dateOf(core.meta.now());
  for (let count = 1; ; count++) {
    const keptAs = conflictName(decoder.decode(node.name), core.meta.host ?? 'a mount', when, count);
    const ops = [op.makeNode({ ...node, name: encoder.encode(keptAs) })];
    const ok = await core.commit(ops, asked(core)).catch(unless('EEXIST'));
    if (ok !== undefined) return { ino: ok.results[0]!.ino as Ino, directory: node.parent, keptAs };
  }
}

/** If the original goes meanwhile, the copy has holes in place of the rest. */
async function copyContent(core: VfsCore, source: Ino, ino: Ino): Promise<void> {
  const size = (await findNamed(core, source))?.size ?? 0;
  for (let offset = 0; offset < size; ) {
    const range = { ino, offset, source, sourceOffset: offset, length: size - offset, clearSuidSgid: false };
    const ok = await core.commit([op.copyRange(range)], asked(core)).catch(unless('ESTALE', 'ENOENT'));
    offset += ok?.results[0]?.length || size;
  }
}
