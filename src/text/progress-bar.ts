import { type Options, SingleBar } from 'cli-progress';
import { printable, withControls } from './terminal-text.ts';

/** Redraws per second on a terminal. Elsewhere there is a line every LINE_INTERVAL_MS. */
const FPS = 5;
const LINE_INTERVAL_MS = 2_000;

export interface ProgressBarOptions {
  /** Show nothing. */
  readonly quiet?: boolean | undefined;
  /** Write lines if there is no terminal. Otherwise nothing is shown then. */
  readonly lines?: boolean;
  /** Show nothing before this time has passed since the first call of show(). Default: 0. */
  readonly delayMs?: number;
}

/** People begin to wonder after this time whether a command still works. */
export const PROGRESS_DELAY_MS = 2_000;

function formatFor(terminal: boolean, totalIsKnown: boolean): string {
  if (!totalIsKnown) return '{what}';
  return terminal ? '{bar} {percentage}%  {what}  {eta_formatted} left' : '{percentage}%  {what}';
}

/** Standard error, for text that moves the cursor. */
const barStream = (): NodeJS.WriteStream =>
  Object.create(process.stderr, {
    write: { value: (text: string) => process.stderr.write(withControls(text)) },
  }) as NodeJS.WriteStream;

/** Progress of a command on standard error. A terminal shows a bar, which disappears at the end. */
export class ProgressBar {
  readonly #options: ProgressBarOptions;
  #bar: SingleBar | undefined;
  #sinceMs: number | undefined;

  constructor(options: ProgressBarOptions = {}) {
    this.#options = options;
  }

  /** `total` is 0 while it is unknown. A function makes its text only if that is shown. */
  show(done: number, total: number, text: string | (() => string)): void {
    if (this.#options.quiet) return;
    const terminal = process.stderr.isTTY;
    if (!terminal && !this.#options.lines) return;
    this.#sinceMs ??= performance.now();
    if (performance.now() - this.#sinceMs < (this.#options.delayMs ?? 0)) return;
    const what = typeof text === 'string' ? text : text();
    if (this.#bar === undefined) {
      const options: Options = {
        format: formatFor(terminal, total > 0),
        barsize: 30,
        fps: FPS,
        // The estimate is NaN before the first step.
        formatTime: (seconds) => (Number.isFinite(seconds) ? `${seconds} s` : '?'),
        stream: barStream(),
        noTTYOutput: !terminal,
        notTTYSchedule: LINE_INTERVAL_MS,
        clearOnComplete: terminal,
        // An interrupted command must leave the terminal as it was.
        hideCursor: false,
        gracefulExit: false,
        linewrap: true,
        emptyOnZero: true,
      };
      this.#bar = new SingleBar(options);
      this.#bar.start(total, done, { what: printable(what) });
    }
    this.#bar.setTotal(total);
    this.#bar.update(done, { what: printable(what) });
  }

  end(): void {
    this.#bar?.stop();
    this.#bar = undefined;
    this.#sinceMs = undefined;
  }

  [Symbol.dispose](): void {
    this.end();
  }
}
