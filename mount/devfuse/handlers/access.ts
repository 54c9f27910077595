import { encodeEmpty } from '../protocol/plain.ts';
import type { Handler } from './handler.ts';

/** It comes only without default_permissions. struct fuse_access_in begins with the mask. */
export const access: Handler = ({ ctx, ino, body }, { fileSystem }) =>
  fileSystem.access?.(ctx, ino, body.u32()).then(() => ({ message: encodeEmpty() })) ?? 'ENOSYS';
