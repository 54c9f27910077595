/** Becomes dist/cli/keeper.cjs: the process of `ringfs mount --foreground`. */
import { constants } from 'node:os';
import { keepAlive } from '../../src/io/os/keep-alive.ts';
import { loadDescriptorCalls } from '../descriptor-calls.ts';
import { adopt } from './adoption.ts';
import { holdConnection } from './holder.ts';
import { Keeper } from './keeper.ts';
import { readKept } from './kept-mount.ts';
import { ownProgram } from './kept-program.ts';
import { type Exit, type Message, tellParent, WorkerProcess } from './worker-process.ts';

/** Ends the process when the mount ends. Resolves only if this machine cannot have a keeper. */
export async function runKeeper(): Promise<void> {
  try {
    await loadDescriptorCalls();
  } catch {
    return;
  }
  keepAlive();
  const exit = await keep();
  if (typeof exit === 'number') process.exit(exit);
  process.removeAllListeners(exit);
  process.kill(process.pid, exit);
  // The first process of a container ignores its own signals.
  process.exit(128 + constants.signals[exit]);
}

async function keep(): Promise<Exit> {
  let keeper: Keeper | undefined;
  let early: NodeJS.Signals | undefined;
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      if (keeper !== undefined) return void keeper.stop(signal);
      early = signal;
      first.signal(signal);
    });
  }
  const first = new WorkerProcess(ownProgram(), { role: 'first', prints: process.send === undefined });
  process.once('disconnect', () => first.send({ type: 'let-go' }));
  const message = await Promise.race([first.checked, first.serving]);
  if (message?.type === 'serving') keeper = await keepNew(first, message);
  if (message?.type === 'checked') {
    keeper = await adopt(first, message);
    if (keeper === undefined) return 1;
  }
  if (early !== undefined) void keeper?.stop(early);
  // A shared mount has no connection to keep, and a mount without an intent log has no successor.
  const exit = await (keeper?.run() ?? first.ended);
  if (first.failure !== undefined) await tellParent(first.failure);
  return exit;
}

async function keepNew(
  worker: WorkerProcess,
  { folder, attachment }: Message<'serving'>,
): Promise<Keeper | undefined> {
  const holder = await holdConnection(folder).catch(() => undefined);
  try {
    const state = readKept(folder)?.state;
    if (holder === undefined || state === undefined) throw new Error('the keeper did not get the connection');
    const keeper = new Keeper({ folder, state: { ...state, attachment, isServing: true } }, holder, worker);
    await keeper.listen();
    worker.send({ type: 'kept' });
    return keeper;
  } catch (error) {
    holder?.release();
    worker.send({ type: 'kept', problem: (error as Error).message });
    return undefined;
  }
}
