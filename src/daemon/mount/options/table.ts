/** The mount options. Their parser, checks, help and reference follow from this table. */
import path from 'node:path';
import { InvalidArgumentError } from 'commander';
import { ownUid } from '../../../../mount/user-folder.ts';
import { BLOCK_THREADS_MAX, NAME_BYTES_MAX } from '../../../base/limits.ts';
import { parseLocalPath } from '../../../text/local-path.ts';
import * as values from '../../../text/values.ts';
import { duration } from '../../../text/values.ts';

interface Syntax<T> {
  /** The form with a value, as `name=PLACEHOLDER`, and the parser of that value. */
  readonly form?: string;
  readonly parse?: (text: string) => T;
  /** The forms without a value. */
  readonly words?: Readonly<Record<string, T>>;
  readonly default: T;
  /** The default, for the help. */
  readonly shown: string;
}

interface Scope {
  /** Whether `--replace` may change the option. */
  readonly changes: boolean;
  /** What happens to a second mount point on this machine that asks for another value. */
  readonly second: 'ignored' | 'applied' | 'refused' | 'separate';
}

const WORKER: Scope = { changes: true, second: 'ignored' };
const COMMAND: Scope = { changes: true, second: 'applied' };
const COMMON: Scope = { changes: true, second: 'refused' };
const FIXED: Scope = { changes: false, second: 'ignored' };
const FLAG: Scope = { changes: false, second: 'applied' };
const SESSION: Scope = { changes: false, second: 'refused' };
const IDENTITY: Scope = { changes: false, second: 'separate' };

/** Has the word `yes`, and perhaps an opposite. */
function flag(yes: string, no?: string, isDefault = false): Syntax<boolean> {
  const words = { [yes]: true, ...(no !== undefined && { [no]: false }) };
  return { words, default: isDefault, shown: isDefault ? yes : (no ?? 'off') };
}

/** `shown` is the text of the default. */
function value<T>(form: string, parse: (text: string) => T, shown: string): Syntax<T> {
  return { form, parse, default: parse(shown), shown };
}

function optional<T>(form: string, parse: (text: string) => T, shown = 'none'): Syntax<T | undefined> {
  return { form, parse, default: undefined, shown };
}

/** The first choice is the default. */
const choice = <T extends string>(name: string, ...all: [T, ...T[]]): Syntax<T> =>
  value(`${name}=${all.join('|')}`, values.oneOf(all), all[0]);

const onOff = (name: string): Syntax<'on' | 'off'> => choice(name, 'on', 'off');
const size = (name: string, shown: string): Syntax<number> =>
  value(`${name}=SIZE`, values.space(name), shown);
const id = (name: string): Syntax<number | undefined> => optional(`${name}=N`, values.parseUserId, '65534');
/** squashOf() must know whether the word was given. */
const squash = (word: string): Syntax<boolean | undefined> => ({
  ...flag(word, `no_${word}`),
  default: undefined,
});

/** Options with this parser keep their meaning in another working directory. See withFlags(). */
export const localPath = (text: string): string => path.resolve(parseLocalPath(text));
const milliseconds = (text: string): number => duration(1, 86_400)(text) * 1000;

function entryName(text: string): string | undefined {
  if (!/^\.\.?$|\//.test(text) && Buffer.byteLength(text) <= NAME_BYTES_MAX) return text;
  throw new InvalidArgumentError('Write the name of a directory, without a slash.');
}

const threads = optional('block-threads=N', values.integer(0, BLOCK_THREADS_MAX), 'the cores, up to 8');
const memory = optional('memory=SIZE', values.parseMemory, 'the limit of the cgroup');
const allowOther = { ...flag('allow_other', 'noallow_other', ownUid() === 0), shown: 'on for root' };
/** Undefined if the user has not chosen. See isHard(). */
const hard: Syntax<boolean | undefined> = { ...flag('hard', 'soft', true), default: undefined };
const durable = { ...choice('durable', 'auto', 'fsync', 'always'), words: { async: 'fsync' as const } };
const noAtime: Syntax<boolean> = {
  ...flag('noatime', 'relatime'),
  words: { noatime: true, relatime: false, atime: false, strictatime: false },
};
const snapdir = { ...value('snapdir=NAME', entryName, '.snapshots'), words: { nosnapdir: undefined } };

/** Keep the keys of paths and of `refused` options: files that other releases read have them. */
const TABLE = {
  key: [optional('key=FILE', localPath, 'RINGFS_KEY_FILE'), WORKER, 'key of the cluster or of a client'],
  driver: [choice('driver', 'auto', 'devfuse', 'fuse-native'), IDENTITY, 'auto means devfuse'],
  memoryBytes: [memory, WORKER, 'budget of the whole mount, of which caches and buffers take shares'],
  cacheBytes: [
    optional('cache=SIZE', values.space('cache'), 'a share, up to 256M'),
    WORKER,
    'memory for cached blocks',
  ],
  cacheDirectory: [optional('cache-dir=DIR', localPath), WORKER, 'keep what was read on a local disk too'],
  cacheDirectoryBytes: [size('cache-size', '20G'), WORKER, 'limit of that folder'],
  blockThreads: [threads, WORKER, 'most threads that send, receive and hash large blocks'],
  timeoutMs: [
    value('timeout=SECONDS', milliseconds, '30'),
    WORKER,
    'time without progress until a failure; it means soft, unless hard is given too',
  ],
  hard: [hard, COMMON, 'with hard, calls wait for the servers without a time limit'],
  background: [flag('bg', 'fg'), COMMAND, 'with bg, a mount that finds no server keeps trying'],
  locks: [choice('locks', 'cluster', 'local'), SESSION, 'whether locks hold across mounts'],
  durable: [durable, COMMON, 'async or fsync: write-behind; always: synchronous; auto: by the kernel'],
  file_delegations: [onOff('file_delegations'), SESSION, 'write-behind for files in a shared directory'],
  time_slices: [onOff('time_slices'), SESSION, 'busy writers of one directory or file alternate'],
  downgrades: [onOff('downgrades'), SESSION, 'this mount keeps its delegations while other mounts read'],
  shared_files: [onOff('shared_files'), SESSION, 'readers keep cached files while this mount adds others'],
  fuseblk: [choice('fuseblk', 'auto', 'on', 'off'), FIXED, 'let the kernel pass on sync; on can hang'],
  followers: [onOff('followers'), WORKER, 'reach the leader through a follower if necessary'],
  readOnly: [flag('ro', 'rw'), FLAG, 'whether programs can write'],
  noSuid: [flag('nosuid', 'suid', true), FLAG, 'whether setuid bits count; for mount(8), write allow_suid'],
  noDev: [flag('nodev', 'dev', true), FLAG, 'whether devices work; for mount(8), write allow_dev'],
  noExec: [flag('noexec', 'exec'), FLAG, 'whether programs can be run'],
  noAtime: [noAtime, FLAG, 'whether reads move the access time; all but noatime mean relatime'],
  remount: [flag('remount'), COMMAND, 'change ro, suid, dev, exec and atime of a mounted directory'],
  allowOther: [allowOther, SESSION, 'whether other users have access'],
  rootSquash: [
    squash('root_squash'),
    IDENTITY,
    'root has the rights of the anonymous user; the key of a client can demand it',
  ],
  allSquash: [squash('all_squash'), IDENTITY, 'every user has the rights of the anonymous user'],
  anonUid: [id('anonuid'), IDENTITY, 'the anonymous user'],
  anonGid: [id('anongid'), IDENTITY, 'the anonymous group'],
  at: [
    optional('at=WHEN', String, 'the present'),
    IDENTITY,
    'a snapshot, or a time such as -2h or 2026-01-31T17:00 (UTC); read-only, and private unless allow_other is given',
  ],
  snapshotDirectory: [snapdir, FIXED, 'the hidden directory with the past of each directory'],
  shareCache: [
    flag('sharecache', 'nosharecache', true),
    IDENTITY,
    'whether mounts of one machine share a file system; cp and mv between separate ones can destroy a file',
  ],
  hold: [flag('hold'), COMMAND, 'after SIGTERM or SIGHUP, calls fail until the next mount'],
  intentLog: [flag('intentlog', 'nointentlog', true), FIXED, 'whether it survives crashes and upgrades'],
  log: [optional('log=FILE', localPath, 'see the ready line'), WORKER, 'the log file'],
  logLevel: [value('log_level=LEVEL', values.parseLogLevel, 'info'), WORKER, 'as --log-level of a server'],
  logFormat: [choice('log_format', 'auto', 'json', 'pretty'), WORKER, 'auto is pretty at a terminal'],
  metricsListen: [optional('metrics_listen=ADDRESS', values.parseAddress), WORKER, 'as --metrics-listen'],
} satisfies Record<string, [Syntax<unknown>, Scope, help: string]>;

export type OptionKey = keyof typeof TABLE;
export type ParsedOptions = { readonly [Key in OptionKey]: (typeof TABLE)[Key][0]['default'] };

export const MOUNT_OPTIONS = Object.entries(TABLE).map(([key, [typed, scope, help]]) => {
  const syntax: Syntax<unknown> = typed;
  const forms = [syntax.form ?? [], Object.keys(syntax.words ?? {})].flat();
  const names = forms.map((form) => form.replace(/=.*/, ''));
  return { key: key as OptionKey, words: {}, ...syntax, ...scope, help, forms, names };
});
