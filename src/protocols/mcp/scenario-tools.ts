import type { McpServer } from '@modelcontextprotocol/server';
import * as z from 'zod';
import { answering, DESTROYS, READS } from './answers.ts';

/** Servers of this machine that may be broken. Methods throw FsError. */
export interface LocalCluster {
  /** The server that leads now, and the term; null while there is none. */
  leader(): Promise<{ readonly id: string; readonly term: number } | null>;
  /** Ends the process like a crash. `ringfs up` starts it again after some seconds. */
  kill(id: string): Promise<void>;
  /** Stops the process for a time, so that it is silent like a server behind a cut cable. */
  pause(id: string, seconds: number): Promise<void>;
}

const PAUSE_SECONDS_MAX = 120;

export function addScenarioTools(server: McpServer, local: LocalCluster): void {
  server.registerTool(
    'show_leader',
    {
      title: 'Who leads?',
      description:
        'The server that leads the metadata cluster now, and its term. A new leader has a higher term.',
      annotations: READS,
    },
    () => answering(() => local.leader()),
  );
  server.registerTool(
    'kill_leader',
    {
      title: 'Kill the leader',
      description:
        'Kills the process of the leader. The others elect a new one within about a second. The server starts again after some seconds. No acknowledged write is lost.',
      annotations: DESTROYS,
    },
    () =>
      answering(async () => {
        const leader = await local.leader();
        if (leader === null) return { killed: null, why: 'no server leads at the moment' };
        await local.kill(leader.id);
        return { killed: leader.id, term: leader.term };
      }),
  );
  server.registerTool(
    'cut_server',
    {
      title: 'Cut a server off',
      description:
        'Makes a server silent for a time, as if its cable was cut. With a majority left, all goes on. Without one, calls wait until it is back.',
      inputSchema: {
        id: z.string().min(1).max(63).describe('Name of the server, such as s1'),
        seconds: z.int().min(1).max(PAUSE_SECONDS_MAX).default(10),
      },
      annotations: DESTROYS,
    },
    ({ id, seconds }) =>
      answering(async () => {
        await local.pause(id, seconds);
        return { cut: id, seconds };
      }),
  );
}
