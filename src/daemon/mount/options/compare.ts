/** Which options may differ after `--replace`, and between the mount points of one process. */
import type { ServedFileSystem } from '../../../../mount/serving-process.ts';
import { DEFAULT_OPTIONS, isHard, nameOf, wordsOf } from './parse.ts';
import { MOUNT_OPTIONS, type ParsedOptions } from './table.ts';

const COMMON = MOUNT_OPTIONS.filter(({ second }) => second === 'refused');
const FIXED = MOUNT_OPTIONS.filter(({ changes }) => !changes);
const SHARED = [...COMMON, ...MOUNT_OPTIONS.filter(({ second }) => second === 'separate')];

/** Options of the same effect get the same value. A mount with a keeper has the driver devfuse. */
const effectOf = (options: ParsedOptions): ParsedOptions => ({
  ...options,
  driver: options.driver === 'auto' ? 'devfuse' : options.driver,
  hard: isHard(options),
  rootSquash: options.rootSquash === true && options.allSquash !== true,
  allSquash: options.allSquash === true,
});

/** The names of options that a replacement may not change. `isShared`: of a second mount point. */
export function forbiddenChanges(old: ParsedOptions, wanted: ParsedOptions, isShared: boolean): string[] {
  const [before, after] = [effectOf(old), effectOf(wanted)];
  // With `auto`, conflictsWith() has compared the modes at the start of the mount point.
  const isAuto = (key: string): boolean =>
    key === 'durable' && [old.durable, wanted.durable].includes('auto');
  return (isShared ? SHARED : FIXED).flatMap(({ key, names }) =>
    before[key] === after[key] || isAuto(key) ? [] : names[0]!,
  );
}

/** Options that a replacement accepts: those of `wanted`, with the fixed ones of `old`. */
export function withFixedOf(old: string, wanted: string): string {
  // Each shorthand stands for fixed options.
  const changes = (word: string): boolean =>
    MOUNT_OPTIONS.some((option) => option.changes && option.names.includes(nameOf(word)));
  return [...wordsOf(old).filter((word) => !changes(word)), ...wordsOf(wanted).filter(changes)].join(',');
}

/** The options that all mount points must have, for the record of a file system. */
export const commonOptions = (options: ParsedOptions): Partial<ParsedOptions> =>
  Object.fromEntries(COMMON.map(({ key }) => [key, effectOf(options)[key]]));

/** The words of a served file system that `wanted` contradicts. */
export function conflictsWith(served: ServedFileSystem, wanted: ParsedOptions): string[] {
  const has: ParsedOptions = { ...DEFAULT_OPTIONS, ...served };
  const asked = { ...effectOf(wanted) };
  // The default accepts each mode in which sync(2) is right.
  if (wanted.durable === 'auto') asked.durable = served.mode?.hearsSync === false ? 'always' : has.durable;
  // RingFS 0.4.0 serves with its own defaults, until it is replaced.
  if (wanted.hard === undefined && served.mode === undefined) asked.hard = has.hard;
  return COMMON.filter(({ key }) => has[key] !== asked[key]).map(
    ({ key, names, words }) => names.find((name) => words[name] === has[key]) ?? `${names[0]}=${has[key]}`,
  );
}
