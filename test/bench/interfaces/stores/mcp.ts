import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js';
import type { Turn } from '../row.ts';
import type { Store } from './store.ts';

const PAGE_ENTRIES = 1_000;

export interface McpStore extends Store {
  /** Searches the content of the files. Returns the answer's JSON. */
  search(directory: string, text: string): Promise<string>;
}

/** Starts `ringfs mcp` on its standard input and output, as most clients do. */
export async function mcpStore({ system, asGateway }: Turn): Promise<McpStore> {
  const [command, ...args] = [...asGateway, ...system.cli!, 'mcp'];
  const client = new Client({ name: 'bench', version: '1' });
  await client.connect(
    new StdioClientTransport({ command, args, env: process.env as Record<string, string> }),
  );
  const call = async (name: string, input: Record<string, unknown>): Promise<string> => {
    const { content, isError } = await client.callTool({ name, arguments: input });
    const [{ text }] = content as [{ text: string }];
    if (isError === true) throw new Error(`${name} has failed: ${text}`);
    return text;
  };
  const list = async (path: string, after?: string): Promise<string> => {
    const page = await call('list_files', { path, after, limit: PAGE_ENTRIES });
    const { next } = JSON.parse(page) as { next?: string };
    return next === undefined ? page : page + (await list(path, next));
  };
  const read = async (path: string, offset = 0): Promise<Buffer> => {
    const answer = await call('read_file', { path, offset, encoding: 'base64' });
    const { content, next } = JSON.parse(answer) as { content: string; next?: number };
    const part = Buffer.from(content, 'base64');
    return next === undefined ? part : Buffer.concat([part, await read(path, next)]);
  };
  return {
    mkdir: (directory) => call('make_folder', { path: `/${directory}` }),
    put: (path, content) =>
      call('write_file', { path: `/${path}`, content: content.toString('base64'), encoding: 'base64' }),
    get: (path) => read(`/${path}`),
    list: (directory) => list(`/${directory}`),
    search: (directory, text) => call('search_files', { path: `/${directory}`, text }),
    [Symbol.asyncDispose]: () => client.close(),
  };
}
