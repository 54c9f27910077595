import { lineOf } from '../../admin/health/finding.ts';
import { damageFinding } from '../../admin/health/mirror-report.ts';
import { SystemTimers } from '../../io/os/system-timers.ts';
import type { Mirror, Round } from '../../mirror/mirror.ts';
import { CliError } from '../../text/cli-error.ts';
import { whenText } from '../../text/local-time.ts';
import { formatBytes, numbered } from '../../text/output.ts';
import { jsonText, printable, warn } from '../../text/terminal-text.ts';
import { Stopped } from '../../text/until-signal.ts';
import {
  contactsOf,
  Interrupted,
  type PairFlags,
  type Parts,
  partsOf,
  untilStopped,
  withMirror,
} from './sites.ts';

export interface RunFlags extends PairFlags {
  readonly once?: boolean;
  readonly full?: boolean;
}

const RETRY_MS = 2_000;
/** A warning that still holds is repeated after this time. */
const REPEAT_MS = 600_000;

/**
 * Sends deltas until a signal comes. Once the clusters were reached, it outlasts their failures.
 */
class MirrorLoop {
  readonly #flags: RunFlags;
  readonly #parts: Parts;
  readonly #timers = new SystemTimers();
  readonly #warnedMs = new Map<string, number>();
  #isProven = false;
  #rounds = 0;
  #hasFailed = false;

  constructor(flags: RunFlags, signal: AbortSignal) {
    this.#flags = flags;
    this.#parts = partsOf(flags, signal);
  }

  async run(): Promise<void> {
    for (const contacts = contactsOf(this.#flags); ; ) {
      try {
        return await withMirror(contacts, this.#parts, (mirror) => this.#follow(mirror));
      } catch (error) {
        if (!(error instanceof Interrupted) || !this.#isProven || this.#flags.once === true) throw error;
        this.#warn('failure', `the mirror is interrupted, and tries again: ${error.message}`);
        this.#hasFailed = true;
      }
      await this.#timers.sleep(RETRY_MS, this.#parts.signal);
    }
  }

  async #follow(mirror: Mirror): Promise<void> {
    const { signal, everySeconds } = this.#parts;
    // If the standby is empty later, it has lost its disks. An operator must see that.
    if (!this.#isProven) await mirror.pair();
    this.#isProven = true;
    for (;;) {
      const dueMs = this.#timers.nowMs() + everySeconds * 1000;
      this.#show(await mirror.round({ full: this.#flags.full === true && this.#rounds === 0 }));
      if (this.#flags.once === true) return;
      await this.#timers.sleep(Math.max(0, dueMs - this.#timers.nowMs()), signal);
    }
  }

  #show({ timeMs, inodes, blocks, bytes, comparedAll, silentClients, ...round }: Round): void {
    const damaged = round.damaged.map((path) => `${Buffer.from(path)}`);
    const time = new Date(timeMs);
    const sent = `${numbered(inodes, 'file or directory', 'files and directories')} changed; sent ${formatBytes(bytes)}`;
    this.#parts.bar.end();
    if (this.#flags.json === true) {
      process.stdout.write(
        `${jsonText({ time, inodes, sentBlocks: blocks, sentBytes: bytes, silentClients, damaged })}\n`,
      );
    } else if (inodes > 0 || this.#rounds === 0 || this.#hasFailed) {
      process.stdout.write(`the standby has the tree as of ${whenText(time)}: ${sent}\n`);
    }
    this.#rounds++;
    this.#hasFailed = false;
    this.#warnedMs.delete('failure');
    if (silentClients.length > 0) {
      this.#warn('silent', `it may lack unsent changes of: ${silentClients.join(', ')}`);
    }
    if (comparedAll) {
      this.#warn(
        'history',
        'all files were compared, because the source cannot tell what has changed since the last delta; if this repeats, see: ringfs cluster upgrade --dry-run',
      );
    }
    if (damaged.length === 0) return;
    const finding = damageFinding(damaged);
    if (this.#flags.once === true) throw new CliError(finding.what, finding.advice);
    this.#warn('damage', lineOf(finding));
  }

  #warn(kind: string, text: string): void {
    const nowMs = this.#timers.nowMs();
    if (nowMs - (this.#warnedMs.get(kind) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return;
    this.#warnedMs.set(kind, nowMs);
    warn(printable(text));
  }
}

export async function keepInStep(flags: RunFlags): Promise<void> {
  await untilStopped((signal) => new MirrorLoop(flags, signal).run()).catch((error: unknown) => {
    if (!(error instanceof Stopped) || flags.once === true) throw error;
  });
}
