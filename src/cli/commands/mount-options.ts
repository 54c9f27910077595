import path from 'node:path';
import { InvalidArgumentError } from 'commander';
import type { FuseblkChoice } from '../../../mount/front-end.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { BLOCK_THREADS_MAX, NAME_BYTES_MAX } from '../../base/limits.ts';
import { MECHANISMS, type MechanismSwitches } from '../../client/meta/mechanisms.ts';
import type { Squash } from '../../client/vfs/squash/identity.ts';
import type { LogFormat, LogLevel } from '../../io/log/pino-logger.ts';
import { usageError } from '../../text/cli-error.ts';
import { duration } from '../../text/duration.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { adviceFor, spelledAs } from '../../text/spelling.ts';
import {
  type DriverChoice,
  integer,
  oneOf,
  parseAddress,
  parseDriver,
  parseLogFormat,
  parseLogLevel,
  parseNamed,
  parseUserId,
  space,
} from '../../text/values.ts';

export interface ParsedOptions extends MechanismSwitches {
  driver: DriverChoice;
  cacheBytes: number;
  /** Folder of the cache on disk. */
  cacheDirectory: string | undefined;
  cacheDirectoryBytes: number;
  blockThreads: number | undefined;
  timeoutMs: number;
  allowOther: boolean;
  readOnly: boolean;
  noSuid: boolean;
  noDev: boolean;
  noExec: boolean;
  /** Let this mount be the same file system as another one of the cluster on this machine. */
  shareCache: boolean;
  /** Change the options of a mounted directory. */
  remount: boolean;
  /** SIGTERM and SIGHUP leave a placeholder on the directory, because a new mount will follow. */
  hold: boolean;
  intentLog: boolean;
  locks: 'cluster' | 'local';
  followers: 'on' | 'off';
  durable: 'always' | 'fsync';
  fuseblk: FuseblkChoice;
  /** Has no effect. Lines of fstab that were written for 0.2.0 may have it. */
  handoff: 'on' | 'off';
  /** The name of the snapshot to mount. */
  at: string | undefined;
  /** The name of the hidden directory with the snapshots. Undefined: there is none. */
  snapshotDirectory: string | undefined;
  /** Key file of the client, or of the cluster. */
  key: string | undefined;
  log: string | undefined;
  logLevel: LogLevel;
  logFormat: LogFormat;
  metricsListen: string | undefined;
  /** The options of exports(5), as far as they were given. See squashOf(). */
  rootSquash?: boolean;
  allSquash?: boolean;
  anonUid?: number;
  anonGid?: number;
}

const DAY_SECONDS = 86_400;

/**
 * Options of fstab(5) and mount(8) that every file system must accept, and that have no effect
 * here.
 */
const GENERIC = new Set([
  'atime',
  'noatime',
  'diratime',
  'nodiratime',
  'relatime',
  'norelatime',
  'strictatime',
  'nostrictatime',
  'lazytime',
  'nolazytime',
  'iversion',
  'noiversion',
  '_netdev',
  'nofail',
  'auto',
  'noauto',
  'nouser',
  'nousers',
  'noowner',
  'nogroup',
  'async',
  'dirsync',
  'silent',
  'loud',
]);

/** Prefixes of options for mount(8) itself and for other readers of fstab(5). */
const FOREIGN = ['x-', 'X-', 'comment=', 'helper=', 'uhelper='];

function isGeneric(option: string): boolean {
  return GENERIC.has(option) || FOREIGN.some((prefix) => option.startsWith(prefix));
}

const BY_USER = { noSuid: true, noDev: true, noExec: true };

/** Options without a value. A later one overrides an earlier one, as in mount(8). */
const SWITCHES: ReadonlyMap<string, Partial<ParsedOptions>> = new Map<string, Partial<ParsedOptions>>([
  ['allow_other', { allowOther: true }],
  ['noallow_other', { allowOther: false }],
  ['sharecache', { shareCache: true }],
  ['nosharecache', { shareCache: false }],
  ['intentlog', { intentLog: true }],
  ['nointentlog', { intentLog: false }],
  ['nosnapdir', { snapshotDirectory: undefined }],
  ['root_squash', { rootSquash: true }],
  ['no_root_squash', { rootSquash: false }],
  ['all_squash', { allSquash: true }],
  ['no_all_squash', { allSquash: false }],
  ['ro', { readOnly: true }],
  ['rw', { readOnly: false }],
  ['suid', { noSuid: false }],
  ['nosuid', { noSuid: true }],
  ['dev', { noDev: false }],
  ['nodev', { noDev: true }],
  // mount(8) takes suid and dev for its own defaults, and does not pass them on.
  ['allow_suid', { noSuid: false }],
  ['allow_dev', { noDev: false }],
  ['exec', { noExec: false }],
  ['noexec', { noExec: true }],
  // fstab(5) requires a word where there are no options. `defaults` therefore does not ask for
  // setuid programs or devices.
  ['defaults', { readOnly: false, noSuid: true, noDev: true, noExec: false }],
  ['user', BY_USER],
  ['users', BY_USER],
  ['owner', { noSuid: true, noDev: true }],
  ['group', { noSuid: true, noDev: true }],
  ['remount', { remount: true }],
  ['hold', { hold: true }],
  ['sloppy', {}],
]);

const VALUES: ReadonlyMap<string, (text: string) => Partial<ParsedOptions>> = new Map<
  string,
  (text: string) => Partial<ParsedOptions>
>([
  ['driver', (text) => ({ driver: parseDriver(text) })],
  ['cache', (text) => ({ cacheBytes: space('cache')(text) })],
  ['cache-dir', (text) => ({ cacheDirectory: path.resolve(parseLocalPath(text)) })],
  ['cache-size', (text) => ({ cacheDirectoryBytes: space('cache-size')(text) })],
  ['block-threads', (text) => ({ blockThreads: integer(0, BLOCK_THREADS_MAX)(text) })],
  ['timeout', (text) => ({ timeoutMs: duration(1, DAY_SECONDS)(text) * 1000 })],
  ['locks', (text) => ({ locks: oneOf(['cluster', 'local'])(text) })],
  ['followers', (text) => ({ followers: oneOf(['on', 'off'])(text) })],
  ['durable', (text) => ({ durable: oneOf(['fsync', 'always'])(text) })],
  ['handoff', (text) => ({ handoff: oneOf(['on', 'off'])(text) })],
  ['fuseblk', (text) => ({ fuseblk: oneOf(['on', 'off', 'auto'])(text) })],
  ...MECHANISMS.map((name) => [name, (text: string) => ({ [name]: oneOf(['on', 'off'])(text) })] as const),
  ['anonuid', (text) => ({ anonUid: parseUserId(text) })],
  ['anongid', (text) => ({ anonGid: parseUserId(text) })],
  ['at', (text) => ({ at: text })],
  ['snapdir', (text) => ({ snapshotDirectory: parseEntryName(text) })],
  ['key', (text) => ({ key: path.resolve(parseLocalPath(text)) })],
  ['log', (text) => ({ log: path.resolve(parseLocalPath(text)) })],
  ['log_level', (text) => ({ logLevel: parseLogLevel(text) })],
  ['log_format', (text) => ({ logFormat: parseLogFormat(text) })],
  ['metrics_listen', (text) => ({ metricsListen: parseAddress(text) })],
]);

const DEFAULTS: ParsedOptions = {
  driver: 'auto',
  cacheBytes: 256 * 2 ** 20,
  cacheDirectory: undefined,
  cacheDirectoryBytes: 20 * 2 ** 30,
  blockThreads: undefined,
  timeoutMs: 30_000,
  allowOther: ownUid() === 0,
  readOnly: false,
  noSuid: true,
  noDev: true,
  noExec: false,
  shareCache: true,
  remount: false,
  hold: false,
  intentLog: true,
  locks: 'cluster',
  followers: 'on',
  durable: 'fsync',
  fuseblk: 'auto',
  handoff: 'on',
  at: undefined,
  snapshotDirectory: '.snapshots',
  key: undefined,
  log: undefined,
  logLevel: 'info',
  logFormat: 'auto',
  metricsListen: undefined,
};

/** Reads the text after -o. Throws a usage error for an unknown option. */
export function parseMountOptions(text: string): ParsedOptions {
  const parts = text.split(',').map(normalized);
  const options = parts.filter((part) => part !== '' && !isGeneric(part));
  // mount(8) passes `sloppy` for its -s. To change a mount, it passes the options that the kernel
  // shows.
  const ignoresUnknown = options.includes('sloppy') || options.includes('remount');
  const known = options.filter((option) => !ignoresUnknown || isKnown(option));
  const given = Object.assign({}, ...known.map(parseOption)) as Partial<ParsedOptions>;
  if (given.at === undefined) return { ...DEFAULTS, ...given };
  // Such a mount has only the old rights, so other users need the operator's word.
  return { ...DEFAULTS, allowOther: false, ...given, ...OF_A_SNAPSHOT };
}

/** The user and the group `nobody`, as in exports(5). */
const ANONYMOUS_ID = 65_534;

/** Undefined if no user is squashed. Throws a usage error for options that protect nothing. */
export function squashOf({
  rootSquash,
  allSquash,
  anonUid,
  anonGid,
  noDev,
}: ParsedOptions): Squash | undefined {
  const anonymous = { uid: anonUid ?? ANONYMOUS_ID, gid: anonGid ?? ANONYMOUS_ID };
  if (allSquash === true && !noDev) {
    throw usageError('with all_squash, dev would open the devices of the tree to all users', 'add nodev');
  }
  if (allSquash === true) return { users: 'all', ...anonymous };
  if (rootSquash === true) return { users: 'root', ...anonymous };
  // NFS squashes root by default, so a copied line may rely on that.
  if (rootSquash === undefined && (anonUid ?? anonGid) !== undefined) {
    throw usageError('anonuid and anongid have no effect alone', 'add root_squash or all_squash');
  }
  return undefined;
}

/** mount(8) passes `rw` unless it is told otherwise, so that is no error. */
const OF_A_SNAPSHOT = {
  readOnly: true,
  shareCache: false,
  locks: 'local',
  snapshotDirectory: undefined,
} as const;

function parseEntryName(text: string): string {
  if (text === '.' || text === '..' || text.includes('/') || Buffer.byteLength(text) > NAME_BYTES_MAX) {
    throw new InvalidArgumentError('Write the name of a directory, without a slash.');
  }
  return text;
}

const nameOf = (option: string): string => option.split('=', 1)[0] ?? '';
const NAMES = [...VALUES.keys(), ...SWITCHES.keys()];

/** With the usual spelling of its name, and without the line end of a file from Windows. */
function normalized(option: string): string {
  const name = nameOf(option);
  const rest = option.slice(name.length).replace(/[\r\n]+$/, '');
  return (spelledAs(name.trim(), NAMES) ?? name.trim()) + rest;
}

const isKnown = (option: string): boolean => SWITCHES.has(nameOf(option)) || VALUES.has(nameOf(option));

function parseOption(option: string): Partial<ParsedOptions> {
  const name = nameOf(option);
  const value = option.slice(name.length + 1);
  const what = `mount option ${name}`;
  const switched = SWITCHES.get(name);
  if (switched !== undefined) {
    if (option !== name) throw usageError(`${what} takes no value`, `write ${name} alone`);
    return switched;
  }
  const parse = VALUES.get(name);
  if (parse === undefined) {
    throw usageError(`unknown mount option '${name}'`, adviceFor(name, NAMES, 'options'));
  }
  if (value === '') throw usageError(`${what} needs a value`, `write ${name}=...`);
  return parseNamed(what, value, parse);
}
