import { InvalidArgumentError } from 'commander';
import { isAddress, isServerId } from '../base/address.ts';
import { DAY, HOUR, secondsOfDuration } from '../base/duration.ts';
import { OWNER_ID_MAX } from '../base/limits.ts';
import type { LogFormat, LogLevel } from '../io/log/pino-logger.ts';
import { usageError } from './cli-error.ts';
import { warn } from './terminal-text.ts';

/**
 * Parsers of flags, variables and config values. Each throws InvalidArgumentError with what to
 * write instead. Commander puts the name of the option and its value in front.
 */

/** Ten years. A larger value is a slip. */
const SECONDS_MAX = 3_650 * DAY;

/**
 * `text` from a place that commander does not parse. Throws a usage error that begins with `name`.
 */
export function parseNamed<T>(name: string, text: string, parse: (text: string) => T): T {
  try {
    return parse(text);
  } catch (error) {
    if (!(error instanceof InvalidArgumentError)) throw error;
    throw usageError(`${name}: '${text}' is invalid. ${error.message}`);
  }
}

export interface Peer {
  readonly id: string;
  readonly address: string;
}

/** More copies cost space and add little: a block is lost only with all its owners. */
export const REPLICAS_MAX = 16;

const UNIT_BYTES: Readonly<Record<string, number>> = {
  '': 1,
  K: 2 ** 10,
  M: 2 ** 20,
  G: 2 ** 30,
  T: 2 ** 40,
  P: 1024 ** 5,
};

/** `512M`, `1.5G`, `1048576`. */
export function parseSize(text: string): number {
  const match = /^(\d+(?:\.\d+)?)\s*([KMGTP]?)(?:i?B|(?<=[KMGTP])i)?$/i.exec(text.trim());
  const unit = match?.[2] === undefined ? undefined : UNIT_BYTES[match[2].toUpperCase()];
  if (match?.[1] === undefined || unit === undefined) {
    throw new InvalidArgumentError('Write a number of bytes, or one with K, M, G, T or P, such as 512M.');
  }
  const bytes = Math.floor(Number(match[1]) * unit);
  if (!Number.isSafeInteger(bytes)) throw new InvalidArgumentError('It is too large. Write less than 8P.');
  return bytes;
}

/** Below this, a number without a unit is more likely megabytes or gigabytes than bytes. */
const SPACE_BYTES_PLAUSIBLE = 65_536;

/** A parser of the size of a disk or cache, named `name`. It warns of a forgotten unit. */
export const space =
  (name: string) =>
  (text: string): number => {
    const bytes = parseSize(text);
    if (/\d\s*$/.test(text) && bytes > 0 && bytes < SPACE_BYTES_PLAUSIBLE) {
      warn(`${name} ${bytes} means ${bytes} bytes; for more, write ${bytes}M or ${bytes}G`);
    }
    return bytes;
  };

/** No process of RingFS works in less. The limit also catches a forgotten unit. */
const MEMORY_BYTES_MIN = 128 * 2 ** 20;

export function parseMemory(text: string): number {
  const bytes = parseSize(text);
  if (bytes >= MEMORY_BYTES_MIN) return bytes;
  throw new InvalidArgumentError('Write at least 128M. Under load, a process needs 256M.');
}

/** A parser of whole numbers from `min` to `max`. */
export const integer =
  (min: number, max: number) =>
  (text: string): number => {
    const value = Number(text);
    if (/^\s*\d+\s*$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`Write a whole number from ${min} to ${max}.`);
  };

export const parseUserId = integer(0, OWNER_ID_MAX);

export function parseOwner(text: string): { readonly uid: number; readonly gid: number } {
  const [uid = '', gid, ...more] = text.split(':');
  if (gid === undefined || more.length > 0) throw new InvalidArgumentError('Write UID:GID.');
  return { uid: parseUserId(uid), gid: parseUserId(gid) };
}

/** A folder of the tree, or `/`. */
export function parseTreeFolder(folder: string): string {
  if (folder.startsWith('/') && !folder.split('/').includes('..')) return folder;
  throw new InvalidArgumentError('Write a path from the root of the tree, such as /s3.');
}

/** `750`, `0644`: permission bits. */
export function parseOctalMode(text: string): number {
  if (/^[0-7]{1,4}$/.test(text)) return Number.parseInt(text, 8);
  throw new InvalidArgumentError('Write up to four octal digits, such as 750.');
}

export const parsePort = integer(1, 65_535);

/** `host:port`, `[v6]:port`. */
export function parseAddress(text: string): string {
  const address = text.trim();
  if (isAddress(address)) return address;
  throw new InvalidArgumentError('Write host:port, such as 10.0.0.1:7400.');
}

export const parseAddresses = (text: string): readonly string[] => text.split(',').map(parseAddress);

/** Name of a failure domain. */
export function parseDomain(text: string): string {
  if (/^[A-Za-z0-9][A-Za-z0-9._:/-]{0,62}$/.test(text)) return text;
  throw new InvalidArgumentError(
    'Use up to 63 letters, digits, dots, dashes, underscores, colons and slashes, such as rack-2.',
  );
}

/** Host names as a browser sends them, without ports. */
export function parseHosts(text: string): readonly string[] {
  const hosts = text.split(',').map((host) => host.trim());
  if (hosts.every((host) => /^[A-Za-z0-9]([A-Za-z0-9.-]{0,252}[A-Za-z0-9])?$/.test(host))) return hosts;
  throw new InvalidArgumentError('Write host names without ports, such as files.example.');
}

export function parseServerId(text: string): string {
  if (isServerId(text)) return text;
  throw new InvalidArgumentError('Use up to 63 letters, digits, dots, dashes and underscores.');
}

/** `s1=host:port`. */
export function parsePeer(text: string): Peer {
  const at = text.indexOf('=');
  if (at < 0) throw new InvalidArgumentError('Write id=host:port.');
  return { id: parseServerId(text.slice(0, at).trim()), address: parseAddress(text.slice(at + 1)) };
}

/** `s1=host:port,s2=host:port`. */
export function parsePeers(text: string): readonly Peer[] {
  const peers = text.split(',').map(parsePeer);
  for (const key of ['id', 'address'] as const) {
    const distinct = new Set(peers.map((peer) => peer[key]));
    if (distinct.size !== peers.length) throw new InvalidArgumentError(`It has the same ${key} twice.`);
  }
  return peers;
}

export const formatPeers = (peers: readonly Peer[]): string =>
  peers.map(({ id, address }) => `${id}=${address}`).join(',');

const ROLES = ['meta', 'block', 'gateway'] as const;
export type Role = (typeof ROLES)[number];

export function parseRoles(text: string): readonly Role[] {
  const roles = text.split(',').map((role) => oneOf(ROLES)(role.trim()));
  return ROLES.filter((role) => roles.includes(role));
}

/** Each list has words of the same meaning. */
const SYNONYMS: readonly (readonly string[])[] = [
  ['yes', 'true', 'on', '1'],
  ['no', 'false', 'off', '0'],
];

/** A parser of a closed set of words, in any case. */
export const oneOf =
  <T extends string>(words: readonly T[]) =>
  (text: string): T => {
    const given = text.trim().toLowerCase();
    const meant = SYNONYMS.find((list) => list.includes(given)) ?? [given];
    const word = words.find((each) => meant.includes(each.toLowerCase()));
    if (word !== undefined) return word;
    throw new InvalidArgumentError(`Write one of ${words.join(', ')}.`);
  };

/**
 * How a server treats connections with and without keys. allow: it takes both and makes those
 * without. prefer: it takes both and makes those with. require: only those with keys.
 */
export type TlsMode = 'allow' | 'prefer' | 'require';

export const parseSwitch = (text: string): boolean => oneOf(['yes', 'no'])(text) === 'yes';

export const parseLogLevel = oneOf<LogLevel>(['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']);
export const parseLogFormat = oneOf<LogFormat>(['auto', 'json', 'pretty']);

export type DriverChoice = 'auto' | 'devfuse' | 'fuse-native';
export const parseDriver = oneOf<DriverChoice>(['auto', 'devfuse', 'fuse-native']);

/** Shells that have completion. */
export const SHELLS = ['bash', 'zsh', 'fish'] as const;
export type Shell = (typeof SHELLS)[number];

/** Spans of time in options and messages. */

const shortText = (seconds: number): string => {
  if (seconds >= DAY && seconds % DAY === 0) return `${seconds / DAY}d`;
  return seconds >= HOUR && seconds % HOUR === 0 ? `${seconds / HOUR}h` : `${seconds}s`;
};

/** A parser of whole seconds from `min` to `max`: `90`, `90s`, `1.5h`, `1h30m`, `14 days`. */
export const duration =
  (min: number, max: number) =>
  (text: string): number => {
    const seconds = secondsOfDuration(text.trim());
    if (Number.isInteger(seconds) && seconds >= min && seconds <= max) return seconds;
    throw new InvalidArgumentError(
      `Write a whole number of seconds, or one with s, m, h, d, w, mo or y, such as 30m; from ${shortText(min)} to ${shortText(max)}.`,
    );
  };

export const parseDuration = duration(1, SECONDS_MAX);

/** `120 s`, `36 hours`, `14 days`. */
export function formatDuration(ms: number): string {
  const seconds = Math.round(ms / 1000);
  if (seconds > DAY && seconds % DAY === 0) return `${seconds / DAY} days`;
  return seconds > HOUR && seconds % HOUR === 0 ? `${seconds / HOUR} hours` : `${seconds} s`;
}
