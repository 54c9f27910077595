import type { Squash } from '../../../client/vfs/squash/identity.ts';
import { ANONYMOUS_ID } from '../../../core/access/person.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { adviceFor, spelledAs } from '../../../text/spelling.ts';
import { warn } from '../../../text/terminal-text.ts';
import { parseNamed } from '../../../text/values.ts';
import { isNeedless, replacementOf } from './of-nfs.ts';
import { MOUNT_OPTIONS, type OptionKey, type ParsedOptions } from './table.ts';

/** Options of fstab(5) that every file system must accept. The first ones also exist with `no`. */
const NEGATABLE = ['diratime', 'lazytime', 'iversion', 'auto'];
const GENERIC = new Set([
  ...NEGATABLE.flatMap((word) => [word, `no${word}`]),
  ...['norelatime', 'nostrictatime'],
  ...['_netdev', 'nofail', 'nouser', 'nousers', 'noowner', 'nogroup', 'dirsync', 'silent', 'loud'],
]);
/** Options for mount(8) itself and for other readers of fstab(5). */
const FOREIGN = /^(x-|X-|comment=|helper=|uhelper=)/;

/** Words of mount(8) that stand for others. */
const SHORTHANDS: ReadonlyMap<string, readonly string[]> = new Map([
  // fstab(5) requires a word where there are no options, so this one does not ask for suid or dev.
  ['defaults', ['rw', 'nosuid', 'nodev', 'exec']],
  ['user', ['nosuid', 'nodev', 'noexec']],
  ['users', ['nosuid', 'nodev', 'noexec']],
  ['owner', ['nosuid', 'nodev']],
  ['group', ['nosuid', 'nodev']],
  // mount(8) takes suid and dev for its own defaults, and does not pass them on.
  ['allow_suid', ['suid']],
  ['allow_dev', ['dev']],
  ['sloppy', []],
]);

/** mount(8) passes `rw` unless it is told otherwise, so that is no error. */
const OF_A_SNAPSHOT = {
  readOnly: true,
  shareCache: false,
  locks: 'local',
  snapshotDirectory: undefined,
} as const;

export const nameOf = (word: string): string => word.split('=', 1)[0] ?? '';

const BY_NAME = new Map(MOUNT_OPTIONS.flatMap((option) => option.names.map((name) => [name, option])));
const NAMES = [...BY_NAME.keys(), ...SHORTHANDS.keys()];

export const DEFAULT_OPTIONS = Object.fromEntries(
  MOUNT_OPTIONS.map((each) => [each.key, each.default]),
) as ParsedOptions;

/** With the usual spelling of each name, and without the line end of a file from Windows. */
export function wordsOf(text: string): string[] {
  const words = text.split(',').map((word) => {
    const name = nameOf(word);
    const rest = word.slice(name.length).replace(/[\r\n]+$/, '');
    return (spelledAs(name.trim(), NAMES) ?? name.trim()) + rest;
  });
  return words.filter(
    (word) => word !== '' && !GENERIC.has(word) && !FOREIGN.test(word) && !isNeedless(word),
  );
}

function parseWord(word: string): [OptionKey, unknown] {
  const name = nameOf(word);
  const what = `mount option ${name}`;
  const replacement = replacementOf(name);
  if (replacement !== undefined) throw usageError(`mount option ${word} is not supported`, replacement);
  if (!NAMES.includes(name)) {
    throw usageError(`unknown mount option '${name}'`, adviceFor(name, NAMES, 'options'));
  }
  const option = BY_NAME.get(name);
  if (option?.parse === undefined || name in option.words) {
    if (option !== undefined && word === name) return [option.key, option.words[name]];
    throw usageError(`${what} takes no value`, `write ${name} alone`);
  }
  const value = word.slice(name.length + 1);
  if (value === '') throw usageError(`${what} needs a value`, `write ${name}=...`);
  return [option.key, parseNamed(what, value, option.parse)];
}

/** Throws one usage error for all bad words, so that one edit can mend a line of fstab. */
function parseWords(words: readonly string[]): Partial<ParsedOptions> {
  const refused = new Map<string, CliError>();
  const entries = words.flatMap((word) => {
    try {
      return [parseWord(word)];
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      refused.set(word, error);
      return [];
    }
  });
  const errors = [...refused.values()];
  if (errors[0] === undefined) return Object.fromEntries(entries);
  if (errors.length === 1) throw errors[0];
  // The hint for a word that resembles no option is the long list of all options.
  const lines = errors.map(({ message, hint }) =>
    hint === undefined || hint.startsWith('known ') ? message : `${message}: ${hint}`,
  );
  throw usageError(
    `${errors.length} mount options are refused: ${[...refused.keys()].join(', ')}`,
    [...lines, 'all options: ringfs mount --help'].join('\n  '),
  );
}

/** mount(8) passes `sloppy` for its -s. For a remount, it passes what the kernel shows. */
const ignoresUnknown = (words: readonly string[]): boolean =>
  words.includes('sloppy') || words.includes('remount');

/** A warning for each option that `sloppy` or `remount` drops, although its user relies on it. */
export function droppedPromises(text: string): string[] {
  const words = wordsOf(text);
  return (ignoresUnknown(words) ? words : []).flatMap((word) => {
    const replacement = replacementOf(nameOf(word));
    return replacement === undefined ? [] : [`mount option ${word} is ignored: ${replacement}`];
  });
}

/** Reads the text after -o. A later word overrides an earlier one. Throws a usage error. */
export function parseMountOptions(text: string): ParsedOptions {
  const words = wordsOf(text);
  const read = words
    .filter((word) => !ignoresUnknown(words) || NAMES.includes(nameOf(word)))
    .flatMap((word) => SHORTHANDS.get(word) ?? word);
  const written = parseWords(read);
  const given = { ...(written.timeoutMs !== undefined && { hard: false }), ...written };
  if (given.at === undefined) return { ...DEFAULT_OPTIONS, ...given };
  // Such a mount has only the old rights, so other users need the operator's word.
  return { ...DEFAULT_OPTIONS, allowOther: false, ...given, ...OF_A_SNAPSHOT };
}

/** The driver fuse-native does not pass on signals, so nothing would end its waits. */
export const isHard = ({ hard, driver }: Pick<ParsedOptions, 'hard' | 'driver'>): boolean =>
  hard ?? driver !== 'fuse-native';

/** Reads one option, without the errors and warnings of the others. Throws a usage error. */
export function parseOneOption<Key extends OptionKey>(text: string, key: Key): ParsedOptions[Key] {
  const own = wordsOf(text).filter((word) => BY_NAME.get(nameOf(word))?.key === key);
  return parseMountOptions(own.join(','))[key];
}

/** What the operator has meant by the options that mount(8) passes to its helper. */
export function fromMountProgram(text: string): string {
  const words = wordsOf(text);
  const isRemount = words.includes('remount');
  // mount(8) moves nosuid and nodev to the front, which hides their order. So the safe word wins.
  const denied = ['suid', 'dev'].filter(
    (flag) => words.includes(`no${flag}`) && words.includes(`allow_${flag}`),
  );
  // In a remount, mount(8) may have added the word by itself.
  if (isRemount) for (const flag of denied) warn(`no${flag} overrides allow_${flag}`);
  // A remount has the options of fstab(5), or else those of the mount table, which has user_id.
  // Only that table names every flag in force. There, suid and dev are the defaults.
  const inForce = isRemount && words.some((word) => nameOf(word) === 'user_id') ? ['suid', 'dev'] : [];
  return [...inForce, text, ...denied.map((flag) => `no${flag}`)].join(',');
}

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
