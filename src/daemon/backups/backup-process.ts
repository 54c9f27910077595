import { createInterface } from 'node:readline';
import { offAbort, onAbort } from '../../base/abort.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { Child } from '../children/child.ts';
import { BACKUP_STOP_GRACE_MS } from '../limits.ts';
import { ringfsMain } from '../local-cluster/ringfs-child.ts';
import type { BackupCommand } from './backup-commands.ts';
import type { CommandOutcome } from './backup-runner.ts';

/** The leader stores a failure for each server. */
const TEXT_LENGTH_MAX = 400;

const shortened = (text: string): string => {
  const line = text.replaceAll(/\s*\n\s*/g, ' ');
  return line.length > TEXT_LENGTH_MAX ? `${line.slice(0, TEXT_LENGTH_MAX)}...` : line;
};

/** Runs a command as a child of the server, whose log gets its output. */
export async function runBackupCommand(
  { timers, logger }: { readonly timers: Timers; readonly logger: Logger },
  { args, env }: BackupCommand,
  signal: AbortSignal,
): Promise<CommandOutcome> {
  const child = new Child({
    program: process.execPath,
    args: [...process.execArgv, ringfsMain(), ...args],
    env: { ...process.env, ...env },
    detached: false,
    pipes: true,
  });
  const { stdout, stderr } = child.process;
  for (const input of [stdout, stderr]) {
    if (input) createInterface({ input }).on('line', (line) => logger.info({ line }, 'scheduled backup'));
  }
  const stop = (): void => void child.stop('SIGTERM', BACKUP_STOP_GRACE_MS, timers);
  onAbort(signal, stop);
  if (signal.aborted) stop();
  const [how, first] = [await child.ended, await child.outcome];
  offAbort(signal, stop);
  const hasMade = first?.ready !== undefined;
  if (how === 'status 0') return { hasMade };
  const { error = `its process has ended with ${how}`, hint = '' } = child.failure ?? {};
  return { hasMade, failure: { reason: shortened(error), advice: shortened(hint) } };
}
