/** A new keeper takes a live mount from another keeper, or from the holders that one has left. */
import { ownPidSpace } from '../../src/io/os/process-state.ts';
import { ifUnlocked } from './folder-lock.ts';
import { type Holder, holdConnection } from './holder.ts';
import { connectToKeeper, type KeeperClient } from './keeper-socket.ts';
import { isAlive, type KeptMount, type KeptSettings, processId, readKept, writeKept } from './kept-mount.ts';
import { ownProgram } from './kept-program.ts';
import { problemOfTakeover } from './silence.ts';
import { retire } from './worker-death.ts';
import type { WorkerProcess } from './worker-process.ts';

export interface Adoption {
  readonly kept: KeptMount;
  readonly holder: Holder;
  /** The candidate has failed, and no other keeper can bring the old program back. */
  readonly problem?: string;
}

interface Wanted {
  readonly folder: string;
  readonly settings: KeptSettings;
}

/** `candidate` has passed its checks. Rejects if the mount stays with its present processes. */
export async function adopt(candidate: WorkerProcess, wanted: Wanted): Promise<Adoption> {
  const adoption = await ifUnlocked(wanted.folder, async () => {
    const kept = present(wanted.folder);
    if (kept.state.worker.pidSpace !== ownPidSpace()) throw new Error('it runs in another PID namespace');
    const old = await connectToKeeper(kept);
    if (old === undefined && isAlive(kept.state.keeper)) throw new Error('its keeper does not answer');
    try {
      return await takeFrom(old, candidate, wanted);
    } finally {
      old?.close();
    }
  });
  if (adoption === undefined) throw new Error('another replacement is under way');
  return adoption;
}

function present(folder: string): KeptMount {
  const kept = readKept(folder);
  if (kept === undefined) throw new Error('the mount has ended');
  return kept;
}

async function takeFrom(
  old: KeeperClient | undefined,
  candidate: WorkerProcess,
  { folder, settings }: Wanted,
): Promise<Adoption> {
  const holder = await holdConnection(folder);
  if (holder === undefined || holder.hasEnded()) throw new Error('its connection to the kernel has ended');
  const refusal = await old?.request({ type: 'pause' });
  if (refusal !== undefined) throw new Error(refusal);
  const found = present(folder).state;
  const before = { ...found, keeper: processId(process.pid), isServing: false };
  const hasDied = !isAlive(before.worker);
  // With a living keeper in the record, no command takes the mount for dead.
  writeKept({ folder, state: before });
  await retire(before.worker);
  const state = { ...before, worker: candidate.id };
  writeKept({ folder, state });
  const counts = { restarts: state.restarts + Number(hasDied), upgrades: state.upgrades + Number(!hasDied) };
  candidate.send({ type: 'go', ...counts, reason: 'a new keeper has adopted the mount' });
  const problem = await problemOfTakeover(candidate);
  if (problem !== undefined) {
    if (isAlive(found.keeper)) throw new Error(problem);
    return { kept: { folder, state }, holder, problem };
  }
  await old?.request({ type: 'dismiss' });
  return {
    kept: { folder, state: { ...state, ...counts, isServing: true, program: ownProgram(), settings } },
    holder,
  };
}
