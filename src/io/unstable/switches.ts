import type { Logger } from '../../ports/logger.ts';

/**
 * This folder has all code that uses a private interface of Node.js, V8 or grpc-js. A new
 * version of these may break it. So each use has a name and a fallback, and an operator can turn it
 * off with RINGFS_DISABLE. docs/internals/performance.md says what each is worth.
 */
export const SWITCHES = [
  'grpc-framing',
  'grpc-window',
  'grpc-sockets',
  'http2-buffer',
  'fuse-polling',
  'heap-tuning',
  'v8-flags', // the `ringfs` script reads this name
  'caller-syscall',
  // These use public interfaces in an unusual way.
  'early-free',
  'direct-io',
  'local-reads',
  'lock-code',
] as const;
export type Switch = (typeof SWITCHES)[number];

export class UnknownSwitchError extends Error {
  override readonly name = 'UnknownSwitchError';
}

/** Reads a list of names, separated by commas or spaces. Throws UnknownSwitchError. */
export function parseSwitches(text: string): readonly Switch[] {
  const names: string[] = text.match(/[^\s,]+/g) ?? [];
  const known: readonly string[] = ['all', ...SWITCHES];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    throw new UnknownSwitchError(
      `RINGFS_DISABLE has the unknown name ${JSON.stringify(unknown)}; the names are ${known.join(', ')}`,
    );
  }
  return SWITCHES.filter((name) => names.includes('all') || names.includes(name));
}

let disabled: readonly Switch[] | undefined;

/** The variable is read once. Throws UnknownSwitchError. */
export function disabledSwitches(): readonly Switch[] {
  disabled ??= parseSwitches(process.env['RINGFS_DISABLE'] ?? '');
  return disabled;
}

export const isEnabled = (name: Switch): boolean => !disabledSwitches().includes(name);

export function logSwitches(logger: Logger): void {
  const names = disabledSwitches();
  if (names.length > 0) logger.warn({ disabled: names }, 'RINGFS_DISABLE has turned optimizations off');
}
