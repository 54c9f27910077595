import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import path from 'node:path';
import { LOG_VARIABLE } from '../../io/log/log-file.ts';
import { NO_SHRINK_FLAG } from '../../io/unstable/heap-growth.ts';
import { CliError } from '../../text/cli-error.ts';
import type { Child, ChildMessage, Command } from '../children/child.ts';

/** Ringfs processes that are started by another one. They report over IPC when they are ready. */

const LOG_TAIL_LINES = 8;
const LOG_TAIL_BYTES = 16 * 1024;
/** Size of the thread pool. libuv reads it before any JavaScript runs; see the `ringfs` script. */
const THREADS_DEFAULT = '16';

/** Metrics address of one process. Child processes do not inherit it: each has its own address. */
export const METRICS_VARIABLE = 'RINGFS_METRICS_LISTEN';

/** The compiled entry point. */
export function ringfsMain(): string {
  return path.join(import.meta.dirname, 'main.js');
}

/** `ringfs up` has the V8 flags of both its servers and its mount. See the `ringfs` script. */
function nodeFlagsFor([command]: readonly string[]): string[] {
  return process.execArgv.filter((flag) => command !== 'server' || flag !== NO_SHRINK_FLAG);
}

/** A ringfs process in the background, which appends to `logFile`. */
export function ringfsCommand(args: readonly string[], logFile: string, entry = ringfsMain()): Command {
  // A mount never needs the key of a bucket.
  const withheld = args[0] === 'mount' && { AWS_SECRET_ACCESS_KEY: undefined, AWS_SESSION_TOKEN: undefined };
  const env = {
    UV_THREADPOOL_SIZE: THREADS_DEFAULT,
    ...process.env,
    [METRICS_VARIABLE]: undefined,
    [LOG_VARIABLE]: path.resolve(logFile),
    ...withheld,
  };
  const all = [...nodeFlagsFor(args), entry, ...args];
  return { program: process.execPath, args: all, env, detached: true, logFile };
}

/**
 * Resolves with the ready message of the child. Rejects with CliError if the child fails before.
 */
export async function untilReady(
  child: Child,
  { name, logFile }: { readonly name?: string; readonly logFile: string },
): Promise<Record<string, unknown>> {
  const prefix = name === undefined ? '' : `${name}: `;
  const { ready, error, hint } = (await child.outcome) ?? {};
  if (ready !== undefined) return ready;
  if (error !== undefined) throw new CliError(`${prefix}${error}`, hint);
  const lines = tail(logFile).replaceAll('\n', '\n  ');
  throw new CliError(
    `${prefix}ended with ${await child.ended} before it was ready:\n  ${lines}`,
    `its log is ${logFile}`,
  );
}

/** The last LOG_TAIL_LINES of a log. Reads at most LOG_TAIL_BYTES. */
export function tail(file: string): string {
  try {
    const fd = openSync(file, 'r');
    try {
      const { size } = fstatSync(fd);
      const bytes = Buffer.alloc(Math.min(size, LOG_TAIL_BYTES));
      const length = readSync(fd, bytes, 0, bytes.length, size - bytes.length);
      return bytes.toString('utf8', 0, length).trimEnd().split('\n').slice(-LOG_TAIL_LINES).join('\n');
    } finally {
      closeSync(fd);
    }
  } catch {
    return '';
  }
}

/** Sends `message` to the parent process, if there is one. */
export function reportToParent(message: ChildMessage): void {
  if (process.send === undefined || !process.connected) return;
  process.send(message, undefined, undefined, () => {
    // An error means that the parent is gone. This process does not depend on it.
  });
}
