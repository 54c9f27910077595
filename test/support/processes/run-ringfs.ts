import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { inThread, takesThread } from './command-thread.ts';
import { environment, type Finished, RINGFS_MAIN } from './test-cluster.ts';

/** Runs a ringfs command to its end, without blocking this process. */
export function runRingfs(...args: string[]): Promise<Finished> {
  if (takesThread(args)) return inThread(args, environment());
  return new Promise((resolve) => {
    const child = execFile(
      process.execPath,
      [RINGFS_MAIN, ...args],
      { env: environment() },
      (_, stdout, stderr) => resolve({ status: child.exitCode, stdout, stderr }),
    );
  });
}

/** The output of a command that must succeed. */
export async function succeeds(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await runRingfs(...args);
  assert.equal(status, 0, `ringfs ${args.join(' ')}\n${stdout}${stderr}`);
  return stdout;
}

export async function fails(message: RegExp, ...args: string[]): Promise<void> {
  const { status, stderr } = await runRingfs(...args);
  assert.match(stderr, message);
  assert.notEqual(status, 0);
}
