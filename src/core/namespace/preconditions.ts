import type { Precondition } from '../../gen/ringfs/v1/namespace.ts';
import type { CommitContext } from './context.ts';
import { chunkKey, dentryKey, inodeKey } from './keys.ts';
import { CHUNK, DENTRY } from './rows.ts';

/**
 * Returns the current state of each precondition that does not hold. Undefined if a precondition is
 * empty. Throws DelegatedElsewhere.
 */
export function failedPreconditions(
  ctx: CommitContext,
  preconditions: readonly Precondition[],
): Precondition[] | undefined {
  const { rows } = ctx;
  const failed: Precondition[] = [];
  for (const { body } of preconditions) {
    switch (body?.$case) {
      case 'inode': {
        const version = ctx.findInode(body.value.ino)?.version ?? 0;
        if (version !== body.value.version) {
          failed.push({ body: { $case: 'inode', value: { ...body.value, version } } });
        }
        break;
      }
      case 'chunk': {
        const { ino, index } = body.value;
        ctx.findInode(ino);
        const version = rows.read(chunkKey(ino, index), CHUNK)?.version ?? 0;
        if (version !== body.value.version) {
          failed.push({ body: { $case: 'chunk', value: { ino, index, version } } });
        }
        break;
      }
      case 'dentry': {
        const { parent, name } = body.value;
        ctx.findInode(parent);
        const ino = rows.read(dentryKey(parent, name), DENTRY)?.ino ?? 0;
        if (ino !== body.value.ino) failed.push({ body: { $case: 'dentry', value: { parent, name, ino } } });
        break;
      }
      case undefined:
        return undefined;
    }
  }
  return failed;
}

export function preconditionKeys({ body }: Precondition): Uint8Array[] {
  switch (body?.$case) {
    case 'inode':
      return [inodeKey(body.value.ino)];
    case 'chunk':
      return [inodeKey(body.value.ino), chunkKey(body.value.ino, body.value.index)];
    case 'dentry':
      return [inodeKey(body.value.parent), dentryKey(body.value.parent, body.value.name)];
    case undefined:
      return [];
  }
}
