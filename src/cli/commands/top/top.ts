import { once } from 'node:events';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import type { ClusterChoice } from '../../cluster-choice.ts';
import { clusterReport, type Target } from '../../cluster-report.ts';
import { findServers } from '../../find-servers.ts';
import { allDownError } from '../../no-servers.ts';
import { write } from '../../output.ts';
import { printable, withControls } from '../../terminal-text.ts';
import { eventsBetween } from '../../watch/events.ts';
import { lineOf } from '../../watch/finding.ts';
import type { Sample } from '../../watch/load.ts';
import { timeText } from '../files/file-format.ts';
import { frame } from './frame.ts';

export interface TopFlags extends ClusterChoice {
  /** Seconds between two frames. */
  readonly interval: number;
  readonly once?: boolean;
}

/** Events that are kept. A terminal shows fewer. */
const EVENTS_MAX = 100;
const ESCAPE = '\u001b[';
/** The alternate screen keeps what the terminal had before (xterm control sequences). */
const ENTER = `${ESCAPE}?1049h${ESCAPE}?25l`;
const LEAVE = `${ESCAPE}?25h${ESCAPE}?1049l`;
const HOME = `${ESCAPE}H`;
const REST_OF_LINE = `${ESCAPE}K`;
const REST_OF_SCREEN = `${ESCAPE}J`;
/** Raw mode delivers Escape, Ctrl-C and Ctrl-D as bytes. */
const QUIT: readonly string[] = ['q', 'Q', '\u001b', '\u0003', '\u0004'];

const timers = new SystemTimers();

/** A live view of the cluster. Throws CliError. */
export async function runTop(flags: TopFlags): Promise<void> {
  const targets = findServers(flags);
  if (flags.once === true || !process.stdout.isTTY || !process.stdin.isTTY) await showOnce(targets, flags);
  else await showLive(targets, flags);
}

async function sample(targets: readonly Target[]): Promise<Sample> {
  return { report: await clusterReport(targets), atMs: timers.nowMs() };
}

/** Two samples, because rates need an interval. */
async function showOnce(targets: readonly Target[], { interval }: TopFlags): Promise<void> {
  const before = await sample(targets);
  if (before.report.servers.every(({ health }) => health === 'down')) {
    throw allDownError(before.report.servers);
  }
  await timers.sleep(interval * 1000);
  const { columns = Number.POSITIVE_INFINITY, isTTY } = process.stdout;
  const options = { columns, rows: Number.POSITIVE_INFINITY, colors: isTTY };
  await write(withControls(`${frame(await sample(targets), before, [], options).join('\n')}\n`));
}

async function showLive(targets: readonly Target[], { interval }: TopFlags): Promise<void> {
  const { stdin, stdout } = process;
  const quit = new AbortController();
  const onKey = (data: Buffer): void => {
    if (QUIT.includes(data.toString())) quit.abort();
  };
  stdin.setRawMode(true);
  stdin.on('data', onKey);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => quit.abort());
  await write(withControls(ENTER));
  try {
    let before: Sample | undefined;
    const events: string[] = [];
    while (!quit.signal.aborted) {
      const now = await sample(targets);
      if (before !== undefined) {
        const time = timeText(wallTime()).slice(-8);
        events.push(
          ...eventsBetween(before.report, now.report).map((event) => `${time} ${printable(lineOf(event))}`),
        );
        events.splice(0, events.length - EVENTS_MAX);
      }
      const { columns, rows } = stdout;
      const lines = frame(now, before, events, { columns, rows, colors: true });
      const screen = lines.map((line) => line + REST_OF_LINE).join('\r\n');
      await write(withControls(`${HOME}${screen}${REST_OF_SCREEN}`));
      before = now;
      await pause(interval * 1000, quit.signal);
    }
  } finally {
    stdin.off('data', onKey);
    stdin.setRawMode(false);
    stdin.pause();
    await write(withControls(LEAVE));
  }
}

function wallTime(): Date {
  const { sec, nsec } = timers.wallTime();
  return new Date(sec * 1000 + nsec / 1e6);
}

/** Ends early when the terminal gets another size, or at the end of the program. */
async function pause(ms: number, signal: AbortSignal): Promise<void> {
  const woken = new AbortController();
  const ended = AbortSignal.any([signal, woken.signal]);
  await Promise.race([timers.sleep(ms, ended), once(process.stdout, 'resize', { signal: ended })]).catch(
    () => undefined,
  );
  woken.abort();
}
