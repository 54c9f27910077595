import { FsError } from '../../../base/errno.ts';

/** The answer of a server whose release lacks a request. */
export const isUnknownRequest = (error: unknown): boolean =>
  error instanceof FsError && error.code === 'EINVAL' && error.reason.includes('unknown request');

/** The message of a server begins with the name of its error. */
export function withoutRepeatedCode(error: unknown): unknown {
  if (!(error instanceof FsError) || !error.reason.startsWith(`${error.code}: `)) return error;
  return new FsError(error.code, error.reason.slice(error.code.length + 2));
}
