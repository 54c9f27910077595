import { isatty } from 'node:tty';
import { pino } from 'pino';
import { prettyFactory } from 'pino-pretty';
import { escapeUnsafeInJson, maskUnsafe } from '../../base/unsafe-characters.ts';
import type { Logger } from '../../ports/logger.ts';
import { LogFile, standardLog } from './log-file.ts';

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
  /** Instead of `fd`: a file that only this user can read. Lines are appended. See LogFile. */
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
  const own = options.file === undefined ? undefined : new LogFile(options.file);
  const file = own ?? (options.fd === undefined ? standardLog() : undefined);
  const currentFd = (): number => file?.follow() ?? options.fd ?? 2;
  const isTerminal = isatty(currentFd());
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
  };
  const prettify = prettyFactory({
    colorize: isTerminal,
    ignore: 'hostname',
    translateTime: 'SYS:HH:MM:ss.l',
    singleLine: true,
  });
  let open = destinationOf(currentFd());
  const write = (line: string): void => {
    const fd = currentFd();
    if (fd !== open.fd) open = destinationOf(fd);
    open.stream.write(pretty ? prettify(maskedLine(line)) : escapeUnsafeInJson(line));
  };
  return pino(settings, { write });
}

function destinationOf(fd: number): { readonly fd: number; readonly stream: pino.DestinationStream } {
  const stream = pino.destination({ dest: fd, sync: true, maxLength: UNWRITTEN_BYTES_MAX });
  // A full disk or a closed pipe must not end the process. Only log lines are lost.
  stream.on('error', () => {});
  return { fd, stream };
}
