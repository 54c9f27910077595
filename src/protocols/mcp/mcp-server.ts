import { McpServer } from '@modelcontextprotocol/server';
import type { Files } from '../../client/files/files.ts';
import { answering, READS } from './answers.ts';
import { addReadingTools, addWritingTools } from './file-tools.ts';
import { addScenarioTools, type LocalCluster } from './scenario-tools.ts';

export interface McpComponents {
  /** The part of the tree that clients may use. */
  readonly files: Files;
  /** The report of `ringfs status --json`. */
  readonly cluster: () => Promise<unknown>;
  /** Present if clients may break servers, to learn from it. */
  readonly local?: LocalCluster | undefined;
}

/** A server for one connection. */
export function mcpServer(
  { files, cluster, local }: McpComponents,
  { version, readOnly }: { readonly version: string; readonly readOnly: boolean },
): McpServer {
  const server = new McpServer(
    { name: 'ringfs', title: 'RingFS', version },
    { instructions: 'Files of a RingFS cluster. Paths begin at the top folder, /.' },
  );
  addReadingTools(server, files);
  if (!readOnly) addWritingTools(server, files);
  server.registerTool(
    'cluster_status',
    {
      title: 'Show the cluster',
      description: 'Health, leader, and for each server its Raft role, term, indexes, blocks and capacity.',
      annotations: READS,
    },
    () => answering(cluster),
  );
  if (local !== undefined) addScenarioTools(server, local);
  return server;
}
