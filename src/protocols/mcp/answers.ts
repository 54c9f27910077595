import type { CallToolResult } from '@modelcontextprotocol/server';
import { FsError } from '../../base/errno.ts';
import type { FileInfo } from '../../client/files/file-info.ts';
import { VersionMismatch } from '../../client/files/files.ts';

export const READS = { readOnlyHint: true, openWorldHint: false };
export const ADDS = { readOnlyHint: false, destructiveHint: false, openWorldHint: false };
export const DESTROYS = { readOnlyHint: false, destructiveHint: true, openWorldHint: false };

/** Failures that the model can correct become answers. All others are errors of the protocol. */
export async function answering(work: () => Promise<unknown>): Promise<CallToolResult> {
  try {
    // JSON as text, which every client shows to its model.
    return { content: [{ type: 'text', text: JSON.stringify(await work(), null, 1) }] };
  } catch (thrown) {
    if (!(thrown instanceof FsError || thrown instanceof VersionMismatch)) throw thrown;
    return { content: [{ type: 'text', text: thrown.message }], isError: true };
  }
}

export const described = ({ type, size, mode, modified, version, target }: FileInfo): object => ({
  type,
  size,
  mode: mode.toString(8).padStart(4, '0'),
  modified: modified.toISOString(),
  version,
  ...(target === undefined ? {} : { target }),
});
