import type { Caller } from '../../ports/file-system.ts';

/** The umask of callers that have none. The default access list of a directory replaces it. */
const UMASK = 0o022;
const ASKED = { file: 0o666, directory: 0o777 } as const;

/**
 * What to ask for when an inode is made. Without `mode`, it is what `> file` and mkdir(1) ask of a
 * mount, and for a copy what cp(1) asks. A mode that the caller names is not subject to a umask.
 */
export function newMode(
  type: keyof typeof ASKED,
  caller: Caller,
  mode: number | undefined,
  sourceMode: number = ASKED[type],
): { readonly caller: Caller; readonly mode: number } {
  return mode === undefined ? { caller: { umask: UMASK, ...caller }, mode: sourceMode } : { caller, mode };
}
