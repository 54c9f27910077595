import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, fchmodSync, fstatSync, mkdirSync, openSync, readSync } from 'node:fs';
import path from 'node:path';
import { LOG_MODE, LOG_VARIABLE } from '../../io/log/log-file.ts';
import { NO_SHRINK_FLAG } from '../../io/unstable/heap-growth.ts';
import { CliError } from '../../text/cli-error.ts';

/** Ringfs processes that are started by another one. They report over IPC when they are ready. */

const LOG_TAIL_LINES = 8;
const LOG_TAIL_BYTES = 16 * 1024;
/** Size of the thread pool. libuv reads it before any JavaScript runs; see the `ringfs` script. */
const THREADS_DEFAULT = '16';

/** Metrics address of one process. Child processes do not inherit it: each has its own address. */
export const METRICS_VARIABLE = 'RINGFS_METRICS_LISTEN';

export interface ChildMessage {
  readonly ready?: Record<string, unknown>;
  /** Why a mount with `bg` is not ready. It keeps trying. */
  readonly waiting?: string;
  readonly error?: string;
  readonly hint?: string;
  /** The child stays for other mounts, and its parent need not wait for its end. */
  readonly released?: boolean;
  /** From the node of a `--disk`, which keeps running. Empty: the disk works. */
  readonly diskProblem?: string;
}

/** The compiled entry point. */
export function ringfsMain(): string {
  return path.join(import.meta.dirname, 'main.js');
}

/** `ringfs up` has the V8 flags of both its servers and its mount. See the `ringfs` script. */
function nodeFlagsFor([command]: readonly string[]): string[] {
  return process.execArgv.filter((flag) => command !== 'server' || flag !== NO_SHRINK_FLAG);
}

/**
 * Starts a ringfs process that appends to `logFile`. It has a session of its own, so that signals
 * of the terminal do not reach it.
 */
export function spawnRingfs(args: readonly string[], logFile: string, entry = ringfsMain()): ChildProcess {
  mkdirSync(path.dirname(logFile), { recursive: true });
  const log = openSync(logFile, 'a', LOG_MODE);
  // An earlier version made logs that every user can read.
  fchmodSync(log, LOG_MODE);
  // A mount never needs the key of a bucket.
  const withheld = args[0] === 'mount' && { AWS_SECRET_ACCESS_KEY: undefined, AWS_SESSION_TOKEN: undefined };
  try {
    return spawn(process.execPath, [...nodeFlagsFor(args), entry, ...args], {
      stdio: ['ignore', log, log, 'ipc'],
      detached: true,
      env: {
        UV_THREADPOOL_SIZE: THREADS_DEFAULT,
        ...process.env,
        [METRICS_VARIABLE]: undefined,
        [LOG_VARIABLE]: path.resolve(logFile),
        ...withheld,
      },
    });
  } finally {
    closeSync(log);
  }
}

/**
 * Resolves with the ready message of the child. Rejects with CliError if the child fails before.
 */
export function untilReady(
  child: ChildProcess,
  { name, logFile }: { readonly name?: string; readonly logFile: string },
): Promise<Record<string, unknown>> {
  const prefix = name === undefined ? '' : `${name}: `;
  return new Promise((resolve, reject) => {
    let settled = false;
    const fail = (message: string, hint?: string): void => {
      settled = true;
      reject(new CliError(`${prefix}${message}`, hint));
    };
    child.on('message', (message: ChildMessage) => {
      if (settled || message.waiting !== undefined) return;
      if (message.ready === undefined) fail(message.error ?? 'failed', message.hint);
      else resolve(message.ready);
      settled = true;
    });
    child.once('error', (error) => fail(`cannot be started: ${error.message}`));
    child.once('exit', (code, signal) => {
      const ended = (): void => {
        if (settled) return;
        const how = signal ?? `status ${code}`;
        const lines = tail(logFile).replaceAll('\n', '\n  ');
        fail(`ended with ${how} before it was ready:\n  ${lines}`, `its log is ${logFile}`);
      };
      // Its last message may still be in the IPC channel.
      if (child.connected) child.once('disconnect', ended);
      else ended();
    });
  });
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
