/** What a worker notes about its cluster, for the next one. The keeper never reads it. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { KEPT_FILE_MODE } from '../../../mount/keeper/kept-mount.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { rewriteFile } from '../../io/os/state-file.ts';
import type { TreeClient } from '../../library/tree-client.ts';

export interface ClusterNote {
  readonly clusterId: string;
  readonly identity: string;
  /** The name of a client with a key of its own. */
  readonly client?: string | undefined;
  /** The metadata servers of the command line may all have been replaced. */
  readonly addresses: readonly string[];
}

const NOTE_INTERVAL_MS = 1_000;

const fileIn = (folder: string): string => join(folder, 'cluster.json');

export const noteOf = ({ clusterId, rights, meta }: TreeClient): ClusterNote => ({
  clusterId,
  identity: meta.ticket.identity,
  client: rights?.name,
  addresses: meta.servers.addresses,
});

export const readNote = (folder: string): ClusterNote | undefined =>
  ifReadable(() => JSON.parse(readFileSync(fileIn(folder), 'utf8')) as ClusterNote);

/** Keeps the note up to date until the process ends. */
export function keepNoting(folder: string, client: TreeClient): void {
  let noted = '';
  const note = (): void => {
    const text = JSON.stringify(noteOf(client));
    if (text !== noted) rewriteFile(fileIn(folder), text, KEPT_FILE_MODE);
    noted = text;
  };
  ifReadable(note);
  setInterval(() => ifReadable(note), NOTE_INTERVAL_MS).unref();
}
