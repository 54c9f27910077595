/**
 * Notices the death of a worker in /proc. A worker that was killed during a notice gives no exit
 * event: one thread waits in the kernel until a successor answers (serving-process.ts).
 */
import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { ifReadable, readProc } from '../../src/io/os/if-readable.ts';
import { processState } from '../../src/io/os/process-state.ts';
import { threadStatus } from '../../src/io/os/thread-status.ts';
import { isAlive, type ProcessId } from './kept-mount.ts';
import { RETIRE_SIGNAL } from './messages.ts';

const LIVING_POLL_MS = 250;
const DYING_POLL_MS = 10;
/** A thread in an unknown system call must be found blocked in this many consecutive polls. */
const BLIND_POLLS = 50;
/** A worker that hangs cannot kill itself. */
const RETIRE_MS_MAX = 2_000;
/** Numbers from syscalls(2). Notices are sent with write(2). */
const CALLS: Partial<Record<NodeJS.Architecture, { read: string; write: string }>> = {
  x64: { read: '0', write: '1' },
  arm64: { read: '63', write: '64' },
};

/**
 * A thread of a killed process never returns from the kernel. But one in read(2) could still fill a
 * slot of the inbox.
 */
function activityOf(pid: number, thread: number): 'none' | 'blocked' | 'running' {
  const state = threadStatus(thread)?.state ?? 'X';
  if (state === 'Z' || state === 'X') return 'none';
  if (state === 'R') return 'running';
  const [call = ''] = readProc(`${pid}/task/${thread}/syscall`).split(/\s/);
  const calls = CALLS[process.arch];
  if (call === 'running' || call === calls?.read) return 'running';
  return call === calls?.write ? 'none' : 'blocked';
}

/** Resolves once no thread of the process can run its code, or read the device. */
export async function untilHarmless(id: ProcessId): Promise<void> {
  const { pid, startTicks } = id;
  while (isAlive(id)) await sleep(LIVING_POLL_MS);
  for (let blockedPolls = 0; blockedPolls < BLIND_POLLS; ) {
    await sleep(DYING_POLL_MS);
    if (processState(pid)?.startTicks !== startTicks) return;
    const threads = ifReadable(() => readdirSync(`/proc/${pid}/task`)) ?? [];
    const activities = threads.map((thread) => activityOf(pid, Number(thread)));
    if (activities.every((activity) => activity === 'none')) return;
    blockedPolls = activities.includes('running') ? 0 : blockedPolls + 1;
  }
}

function signalIfAlive(id: ProcessId, signal: NodeJS.Signals): void {
  if (isAlive(id)) ifReadable(() => process.kill(id.pid, signal));
}

/** Ends a worker without a goodbye. Resolves once it is harmless. */
export async function retire(id: ProcessId): Promise<void> {
  signalIfAlive(id, RETIRE_SIGNAL);
  for (let waitedMs = 0; isAlive(id) && waitedMs < RETIRE_MS_MAX; waitedMs += DYING_POLL_MS) {
    await sleep(DYING_POLL_MS);
  }
  signalIfAlive(id, 'SIGKILL');
  await untilHarmless(id);
}
