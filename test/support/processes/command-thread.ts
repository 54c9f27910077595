/**
 * Runs ringfs commands in a thread of the test process. Most of the CPU time of a short command
 * goes into the start of its process, and the thread loads the program only once.
 */
import fs from 'node:fs';
import {
  isMainThread,
  MessageChannel,
  type MessagePort,
  parentPort,
  receiveMessageOnPort,
  Worker,
} from 'node:worker_threads';
import { commandWords } from './command-words.ts';

export interface Finished {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface Request {
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly reply: MessagePort;
  /** Becomes 1 after the reply. */
  readonly done: Int32Array;
}

/** These start other processes, or run until a signal comes. */
const NEEDS_PROCESS = /^(|up|down|server|mount|umount|disk .*|mcp|top|profile|bench|debug|doctor)$/;
/** A thread that has died never answers. */
const COMMAND_MS_MAX = 600_000;

const seen = new Set<string>();
const idle: Worker[] = [];
let wanted = false;

/**
 * From now on, `ringfs()` and `runRingfs()` repeat short commands in a thread. Such a command
 * reaches the servers at once, and may overtake changes that a mount has not synced.
 */
export function useCommandThread(): void {
  wanted = true;
}

/**
 * False for the first use of each command by a test process. That use tests the bundle, and the
 * start and the end of the process.
 */
export function takesThread(args: readonly string[]): boolean {
  const words = commandWords(args);
  // The thread has no standard input.
  if (!wanted || NEEDS_PROCESS.test(words) || args.includes('-')) return false;
  if (seen.has(words)) return true;
  seen.add(words);
  return false;
}

function send(args: readonly string[], env: NodeJS.ProcessEnv) {
  const worker = idle.pop() ?? new Worker(new URL(import.meta.url), { execArgv: [] });
  worker.unref();
  const { port1: answers, port2: reply } = new MessageChannel();
  const done = new Int32Array(new SharedArrayBuffer(4));
  worker.postMessage({ args, env, reply, done } satisfies Request, [reply]);
  const release = (finished: Finished): Finished => {
    answers.close();
    idle.push(worker);
    return finished;
  };
  return { answers, done, release };
}

/** Blocks until the command has ended. */
export function inThreadSync(args: readonly string[], env: NodeJS.ProcessEnv): Finished {
  const { answers, done, release } = send(args, env);
  Atomics.wait(done, 0, 0, COMMAND_MS_MAX);
  const answer = receiveMessageOnPort(answers);
  if (answer === undefined) throw new Error(`ringfs ${args.join(' ')} did not end`);
  return release(answer.message as Finished);
}

/** Commands that run at the same time get a thread each. */
export function inThread(args: readonly string[], env: NodeJS.ProcessEnv): Promise<Finished> {
  const { answers, release } = send(args, env);
  return new Promise((resolve) => answers.once('message', (answer: Finished) => resolve(release(answer))));
}

/** Returns a function that takes all text written since its last call. */
function capture(stream: NodeJS.WriteStream): () => string {
  const chunks: Buffer[] = [];
  stream.write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
    chunks.push(Buffer.from(chunk));
    const written = rest.at(-1);
    if (typeof written === 'function') process.nextTick(written);
    return true;
  };
  return () => Buffer.concat(chunks.splice(0)).toString();
}

/** The logger writes to descriptor 2, which belongs to the test process. */
function logToStream(): void {
  const { writeSync } = fs;
  fs.writeSync = (fd: number, data: string | NodeJS.ArrayBufferView, ...rest: unknown[]): number => {
    if (fd !== 2 || typeof data !== 'string') return Reflect.apply(writeSync, fs, [fd, data, ...rest]);
    process.stderr.write(data);
    return Buffer.byteLength(data);
  };
}

async function serve(requests: MessagePort): Promise<void> {
  const [stdout, stderr] = [capture(process.stdout), capture(process.stderr)];
  logToStream();
  const { main } = await import('../../../src/cli/program.ts');
  const { setProcessKeys } = await import('../../../src/io/tls/process-keys.ts');
  const run = async ({ args, env, reply, done }: Request): Promise<void> => {
    for (const name of Object.keys(process.env)) delete process.env[name];
    Object.assign(process.env, env);
    setProcessKeys(undefined);
    const status = await main(args);
    reply.postMessage({ status, stdout: stdout(), stderr: stderr() } satisfies Finished);
    Atomics.store(done, 0, 1);
    Atomics.notify(done, 0);
  };
  requests.on('message', (request: Request) => void run(request));
}

if (!isMainThread && parentPort !== null) await serve(parentPort);
