import { leadingOptions } from '../../../src/base/leading-options.ts';

/** Commands that only have subcommands. */
const GROUPS: readonly string[] = [
  'alert',
  'backup',
  'client',
  'cluster',
  'disk',
  'gateway',
  'invite',
  'key',
  'link',
  'login',
  'meta',
  'mirror',
  'node',
  'quota',
  'retention',
  'snapshot',
  'tier',
  'volume',
  'csi',
];

/** The words that name the command of `args`, such as `meta check`, or '' if there are none. */
export function commandWords(args: readonly string[]): string {
  const [word = '', ...rest] = args.slice(leadingOptions(args));
  if (!/^[a-z-]+$/.test(word) || word.startsWith('-')) return '';
  return GROUPS.includes(word) ? `${word} ${commandWords(rest).split(' ')[0]}`.trimEnd() : word;
}
