/**
 * What the next worker of a mount needs. `--replace` runs these checks before the old worker ends.
 * The worker runs them for its ready line, its log, its metric and `doctor`.
 */
import { statSync } from 'node:fs';
import { countHolders } from '../../../mount/keeper/holder.ts';
import {
  hasWorker,
  isAlive,
  type KeptMount,
  memoryFolder,
  type Program,
  readKept,
} from '../../../mount/keeper/kept-mount.ts';
import { splitSource } from '../../../mount/source.ts';
import { isOfSameCluster } from '../../client/meta/connection/session.ts';
import { exhaustedProcessLimit } from '../../io/os/cgroups.ts';
import { ifReadable } from '../../io/os/if-readable.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Logger } from '../../ports/logger.ts';
import { noteOf, readNote } from './cluster-note.ts';
import { clientNameOf, connect, type MountOptions } from './mount-client.ts';
import { problemOfMemory } from './mount-memory.ts';
import { directoriesOf, problemOfPaths } from './own-mount.ts';

/** What the next worker will run with. */
export interface NextWorker {
  readonly program: Program;
  readonly key: string | undefined;
}

type Problem = string | undefined;
type Check = (kept: KeptMount, next: NextWorker) => Problem | Promise<Problem>;

/** The paths come first, because later checks access them. */
const CHECKS: readonly Check[] = [
  async (kept, { program, key }) =>
    problemOfPaths([program.node, program.entry, key], await directoriesOf(kept)),

  (_, { key }) => {
    const found = key === undefined ? undefined : ifReadable(() => statSync(key));
    if (key === undefined || found?.isFile() === true) return undefined;
    return `its key file ${key} ${found === undefined ? 'is missing' : 'can be read only once'}`;
  },

  ({ state: { keeper } }) => {
    const limit = isAlive(keeper) ? exhaustedProcessLimit(keeper.pid) : undefined;
    return limit && `no worker can start while ${limit} is used up`;
  },

  ({ folder }) => (readNote(folder) === undefined ? `files in ${folder} were deleted` : undefined),

  ({ folder, state: { worker } }) =>
    problemOfMemory(memoryFolder(folder), isAlive(worker) ? worker.pid : undefined),

  async (kept) => {
    const wanted = Number(isAlive(kept.state.keeper)) + Number(hasWorker(kept));
    return (await countHolders(kept.folder)) < wanted ? `sockets in ${kept.folder} were deleted` : undefined;
  },
];

/** Why this machine cannot give the mount another worker. It needs no server, and never rejects. */
export async function problemOfSuccession(folder: string, next: NextWorker): Promise<Problem> {
  const kept = readKept(folder);
  if (kept === undefined) return `the files in ${folder} were deleted`;
  try {
    for (const check of CHECKS) {
      const problem = await check(kept, next);
      if (problem !== undefined) return problem;
    }
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Rejects unless the mount's cluster takes the present keys for those of the mount's client. */
export async function checkCluster(folder: string, options: MountOptions, logger: Logger): Promise<void> {
  const note = readNote(folder);
  if (note === undefined) throw new Error(`files in ${folder} were deleted`);
  // The intent log has the root and the snapshot, whose names may have changed.
  const source = splitSource(options.source).servers;
  const whole = { ...options, source, at: undefined, cacheDirectory: undefined };
  const client = await connect(whole, clientNameOf('replace'), { timers: new SystemTimers(), logger });
  const found = noteOf(client);
  const { ticket } = client.meta;
  await client.close();
  if (!isOfSameCluster(ticket, { ...ticket, ...note })) {
    throw new Error('the servers are those of another cluster');
  }
  if (note.client !== found.client) throw new Error('key cannot change to that of another client');
}
