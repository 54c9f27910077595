import type { CallToolResult } from '@modelcontextprotocol/server';
import { FsError } from '../../base/errno.ts';
import type { FileInfo } from '../../client/files/file-info.ts';
import { VersionMismatch } from '../../client/files/files.ts';

/** The answer of a tool: JSON as text, which every client shows to its model. */
export const answer = (value: unknown): CallToolResult => ({
  content: [{ type: 'text', text: JSON.stringify(value, null, 1) }],
});

/** Failures that the model can correct become answers. All others are errors of the protocol. */
export async function answering(work: () => Promise<unknown>): Promise<CallToolResult> {
  try {
    return answer(await work());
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
