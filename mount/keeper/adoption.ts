/** A new keeper takes a live mount from another keeper, or from the holders that one has left. */
import { ownPidSpace } from '../../src/io/os/process-state.ts';
import type { ControlClient } from '../control-socket.ts';
import { holdConnection } from './holder.ts';
import { Keeper } from './keeper.ts';
import { askKeeper, connectToKeeper } from './keeper-socket.ts';
import { ifUnlocked, isAlive, type KeptMount, processId, readKept, writeKept } from './kept-mount.ts';
import { ownProgram } from './kept-program.ts';
import { problemOfTakeover } from './silence.ts';
import { retire } from './worker-death.ts';
import { complain, type Message, tellParent, type WorkerProcess } from './worker-process.ts';

type Wanted = Message<'checked'>;

/** `candidate` has passed its checks. Undefined if the mount stays with its present processes. */
export async function adopt(candidate: WorkerProcess, wanted: Wanted): Promise<Keeper | undefined> {
  try {
    const keeper = await ifUnlocked(wanted.folder, async () => {
      const kept = present(wanted.folder);
      if (kept.state.worker.pidSpace !== ownPidSpace()) throw new Error('it runs in another PID namespace');
      const old = await connectToKeeper(kept);
      if (old === undefined && isAlive(kept.state.keeper)) throw new Error('its keeper does not answer');
      return await takeFrom(old, candidate, wanted).finally(() => old?.close());
    });
    if (keeper === undefined) throw new Error('another replacement is under way');
    return keeper;
  } catch (error) {
    candidate.signal('SIGKILL');
    return void (await fail(wanted, (error as Error).message));
  }
}

function fail({ settings }: Wanted, problem: string): Promise<void> {
  const error = `${settings.mountPoint} was not replaced: ${problem}`;
  complain(error);
  return tellParent({ error });
}

function present(folder: string): KeptMount {
  const kept = readKept(folder);
  if (kept === undefined) throw new Error('the mount has ended');
  return kept;
}

async function takeFrom(
  old: ControlClient | undefined,
  candidate: WorkerProcess,
  wanted: Wanted,
): Promise<Keeper> {
  const { folder, settings } = wanted;
  const holder = await holdConnection(folder);
  if (holder === undefined || holder.hasEnded()) throw new Error('its connection to the kernel has ended');
  const refusal = old && (await askKeeper(old, { type: 'pause' }));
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
  // Without an old keeper, this one brings the old program back.
  if (problem !== undefined && isAlive(found.keeper)) throw new Error(problem);
  if (old !== undefined) await askKeeper(old, { type: 'dismiss' });
  const success = problem === undefined && { ...counts, isServing: true, program: ownProgram(), settings };
  const keeper = new Keeper({ folder, state: { ...state, ...success } }, holder, candidate);
  // This process may be the last holder, so it stays even without a socket.
  await keeper.listen().catch((error: unknown) => complain(String(error)));
  if (problem === undefined) candidate.send({ type: 'kept' });
  else void keeper.untilServing().then(() => fail(wanted, problem));
  return keeper;
}
