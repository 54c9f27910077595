import { isatty } from 'node:tty';
import { pino } from 'pino';
import { PinoPretty } from 'pino-pretty';
import { escapeUnsafeInJson, maskUnsafe } from '../../base/unsafe-characters.ts';
import type { Logger } from '../../ports/logger.ts';

export type LogFormat = 'auto' | 'json' | 'pretty';
export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal' | 'silent';

export interface LogOptions {
  readonly level: LogLevel;
  /** `auto` is `pretty` if the destination is a terminal, otherwise `json`. */
  readonly format: LogFormat;
  /** Fields that every line has. */
  readonly base?: object;
  /** Default 2, because commands write their results to standard output. */
  readonly fd?: number;
  /** Instead of `fd`: a file that only this user can read. Lines are appended. */
  readonly file?: string | undefined;
}

/** Unwritten lines that are kept for the next attempt. Lines beyond this are dropped. */
const UNWRITTEN_BYTES_MAX = 1 << 20;

/** Line feeds that belong to a stack trace, and not to the message in it. */
const NEXT_FRAME = /(\n(?= {4}at |caused by: ))/;

/** A JSON line for pino-pretty, which prints messages and stacks without escapes. */
function maskedLine(line: string): string {
  const mask = (key: string, value: unknown): unknown => {
    if (typeof value !== 'string') return value;
    const parts = key === 'stack' ? value.split(NEXT_FRAME) : [value];
    return parts.map((part, i) => (i % 2 === 0 ? maskUnsafe(part) : part)).join('');
  };
  return `${JSON.stringify(JSON.parse(line, mask))}\n`;
}

/**
 * Structured logs through pino, written synchronously so that a crash loses no line. Throws the
 * error of the system if `file` cannot be opened.
 */
export function createLogger(options: LogOptions): Logger {
  const dest = options.file ?? options.fd ?? 2;
  const isTerminal = typeof dest === 'number' && isatty(dest);
  const pretty = options.format === 'pretty' || (options.format === 'auto' && isTerminal);
  const settings: pino.LoggerOptions = {
    level: options.level,
    base: options.base ?? null,
    timestamp: pino.stdTimeFunctions.isoTime,
    serializers: {
      err: pino.stdSerializers.err,
      error: pino.stdSerializers.err,
      cause: pino.stdSerializers.err,
    },
    formatters: { level: (label) => ({ level: label }) },
    hooks: { streamWrite: pretty ? maskedLine : escapeUnsafeInJson },
  };
  const destination = pino.destination({ dest, mode: 0o600, sync: true, maxLength: UNWRITTEN_BYTES_MAX });
  // A full disk or a closed pipe must not end the process. Only log lines are lost.
  destination.on('error', () => {});
  if (!pretty) return pino(settings, destination);
  const stream = PinoPretty({
    destination,
    sync: true,
    colorize: isTerminal,
    ignore: 'hostname',
    translateTime: 'SYS:HH:MM:ss.l',
    singleLine: true,
  });
  return pino(settings, stream);
}
