import { once } from 'node:events';
import { SystemTimers } from '../io/os/system-timers.ts';
import { write } from '../text/output.ts';
import { withControls } from '../text/terminal-text.ts';

/** A view that fills the terminal and is drawn again and again, until the user quits. */

const ESCAPE = '\u001b[';
/** The alternate screen keeps what the terminal had before (xterm control sequences). */
const ENTER = `${ESCAPE}?1049h${ESCAPE}?25l`;
const LEAVE = `${ESCAPE}?25h${ESCAPE}?1049l`;
const HOME = `${ESCAPE}H`;
const REST_OF_LINE = `${ESCAPE}K`;
const REST_OF_SCREEN = `${ESCAPE}J`;
/** Raw mode delivers Escape, Ctrl-C and Ctrl-D as bytes. */
const QUIT: readonly string[] = ['q', 'Q', '\u001b', '\u0003', '\u0004'];

/** `nextLines` must fit the terminal, and have no control characters of users. */
export async function showLive(
  intervalMs: number,
  nextLines: () => Promise<readonly string[]>,
): Promise<void> {
  const { stdin } = process;
  const quit = new AbortController();
  const onKey = (data: Buffer): void => {
    if (QUIT.includes(data.toString())) quit.abort();
  };
  stdin.setRawMode(true);
  stdin.on('data', onKey);
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(signal, () => quit.abort());
  await write(withControls(ENTER));
  try {
    while (!quit.signal.aborted) {
      const screen = (await nextLines()).map((line) => line + REST_OF_LINE).join('\r\n');
      await write(withControls(`${HOME}${screen}${REST_OF_SCREEN}`));
      await pause(intervalMs, quit.signal);
    }
  } finally {
    stdin.off('data', onKey);
    stdin.setRawMode(false);
    stdin.pause();
    await write(withControls(LEAVE));
  }
}

/** Ends early when the terminal gets another size, or at the end of the program. */
async function pause(ms: number, signal: AbortSignal): Promise<void> {
  const woken = new AbortController();
  const ended = AbortSignal.any([signal, woken.signal]);
  const resized = once(process.stdout, 'resize', { signal: ended });
  await Promise.race([new SystemTimers().sleep(ms, ended), resized]).catch(() => undefined);
  woken.abort();
}
