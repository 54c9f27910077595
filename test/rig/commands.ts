import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { pollPause } from '../support/processes/poll-pause.ts';

const run = promisify(execFile);
const OUTPUT_BYTES_MAX = 64 << 20;

/** A command failed. `status` is its exit status; undefined if it could not be started. */
export class CommandError extends Error {
  readonly status: number | undefined;

  constructor(message: string, status: number | undefined, cause: unknown) {
    super(message, { cause });
    this.status = status;
  }
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Runs a command and returns its output. Throws CommandError with the output if it fails. */
export async function sh(command: string, ...args: readonly string[]): Promise<string> {
  try {
    return (await run(command, args, { maxBuffer: OUTPUT_BYTES_MAX })).stdout;
  } catch (error) {
    const { stderr, code } = error as { stderr?: string; code?: unknown };
    const status = typeof code === 'number' ? code : undefined;
    throw new CommandError(`${command} ${args.join(' ')}: ${stderr?.trim() || String(error)}`, status, error);
  }
}

/**
 * Polls until `condition` resolves with true. A rejection counts as false. After `timeoutMs` it
 * throws with the last rejection as the cause.
 */
export async function until(
  what: string,
  timeoutMs: number,
  condition: () => Promise<boolean>,
): Promise<void> {
  const began = performance.now();
  let cause: unknown;
  for (;;) {
    const start = performance.now();
    try {
      if (await condition()) return;
      cause = undefined;
    } catch (error) {
      cause = error;
    }
    if (performance.now() > began + timeoutMs) throw new Error(`timed out waiting until ${what}`, { cause });
    await pollPause(start, began);
  }
}
