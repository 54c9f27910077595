import { CliError } from '../text/cli-error.ts';
import { Child } from './children/child.ts';
import { ringfsCommand, untilReady } from './local-cluster/ringfs-child.ts';

/**
 * Starts a ringfs command in the background. Resolves with its ready message, or with `waiting` if
 * it sends that first. `signal` ends a command that is not ready yet. Throws CliError.
 */
export async function detach(
  args: readonly string[],
  logFile: string,
  signal?: AbortSignal,
): Promise<Record<string, unknown>> {
  const child = start(args, logFile);
  const end = (): void => void child.process.kill();
  signal?.addEventListener('abort', end);
  const waits = new Promise<Record<string, unknown>>((resolve) => {
    child.onMessage(({ waiting }) => waiting !== undefined && resolve({ waiting }));
  });
  try {
    return await Promise.race([untilReady(child, { logFile }), waits]);
  } finally {
    signal?.removeEventListener('abort', end);
    if (child.process.connected) child.process.disconnect();
    child.process.unref();
  }
}

function start(args: readonly string[], logFile: string): Child {
  try {
    return new Child(ringfsCommand(args, logFile));
  } catch (error) {
    const { message, syscall } = error as NodeJS.ErrnoException;
    if (syscall === 'spawn') throw new CliError(`cannot start a process: ${message}`);
    throw new CliError(`cannot open the log ${logFile}: ${message}`, 'check its owner and its folder');
  }
}
