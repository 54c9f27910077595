import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { XATTR_NAME_BYTES_MAX, XATTR_VALUE_BYTES_MAX } from '../../../base/limits.ts';
import { aclKindOf, hasAcl } from '../../../core/namespace/posix-acl.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { SetXattrOptions } from '../../../ports/file-system.ts';
import type { VfsContext } from '../context.ts';
import type { VfsCore } from '../core.ts';
import * as op from '../op.ts';
import { commitCall } from './commit-call.ts';
import { commitExpected } from './make.ts';

const NAMESPACES = ['user.', 'trusted.', 'security.'].map((prefix) => new TextEncoder().encode(prefix));

/** Throws EOPNOTSUPP, ERANGE or EINVAL, as xattr(7) and setxattr(2) specify. */
function checkName(name: Uint8Array): void {
  if (name.length === 0 || name.length > XATTR_NAME_BYTES_MAX) throw new FsError('ERANGE', 'attribute name');
  // In `system.`, only access lists are supported. A front end that cannot enforce them refuses
  // them.
  if (aclKindOf(name) !== undefined) return;
  const known = NAMESPACES.find((prefix) => prefix.every((byte, i) => name[i] === byte));
  if (!known) throw new FsError('EOPNOTSUPP', 'attribute namespace');
  if (name.length === known.length) throw new FsError('EINVAL', 'attribute name');
}

/** Throws as `checkName` does, and E2BIG. */
export function checkXattr(name: Uint8Array, value: Uint8Array): void {
  checkName(name);
  if (value.length > XATTR_VALUE_BYTES_MAX) {
    throw new FsError('E2BIG', `an extended attribute has at most ${XATTR_VALUE_BYTES_MAX} bytes`);
  }
}

export async function getxattr(
  { core, signal }: VfsContext,
  ino: Ino,
  name: Uint8Array,
): Promise<Uint8Array> {
  checkName(name);
  // The kernel asks for security.capability before writes. In nearly all cases the attributes are
  // enough to answer.
  const attr = await core.meta.getattr(ino, signal);
  if (!attr.hasXattrs) throw new FsError('ENODATA');
  // The kernel also asks for the access list of each directory on a path, unless the caller owns
  // it.
  const acl = aclKindOf(name);
  if (acl !== undefined && !hasAcl(attr, acl)) throw new FsError('ENODATA');
  return await core.meta.getxattr(ino, name, signal);
}

/** See FileSystem.lacksXattr. */
export function lacksXattr(core: VfsCore, ino: Ino, name: Uint8Array): boolean {
  checkName(name);
  return core.meta.cached?.attr(ino)?.hasXattrs === false;
}

export async function listxattr({ core, signal }: VfsContext, ino: Ino): Promise<readonly Uint8Array[]> {
  const attr = await core.meta.getattr(ino, signal);
  return attr.hasXattrs ? await core.meta.listxattr(ino, signal) : [];
}

export async function setxattr(
  ctx: VfsContext,
  ino: Ino,
  name: Uint8Array,
  value: Uint8Array,
  { flags, clearSgid = false, ifVersion }: SetXattrOptions,
): Promise<void> {
  checkXattr(name, value);
  await commitIf(ctx, op.setXattr({ ino, name, value, flags, clearSgid }), ino, ifVersion);
}

export async function removexattr(
  ctx: VfsContext,
  ino: Ino,
  name: Uint8Array,
  ifVersion?: number,
): Promise<void> {
  checkName(name);
  const acl = aclKindOf(name);
  // For every file of a tree, setfacl(1) also removes access lists that do not exist. That needs no
  // commit.
  if (acl !== undefined && !hasAcl(await ctx.core.meta.getattr(ino, ctx.signal), acl)) return;
  await commitIf(ctx, op.removeXattr(ino, name), ino, ifVersion);
}

const commitIf = (ctx: VfsContext, change: Op, ino: Ino, version: number | undefined): Promise<unknown> =>
  version === undefined ? commitCall(ctx, [change]) : commitExpected(ctx, [change], [{ ino, version }]);
