import { leadingOptions } from '../../src/base/leading-options.ts';

/**
 * Whether a command line of ringfs begins as a keeper. A keeper is too small for the real parser.
 * It passes the words on to its worker, so a wrong guess of true costs only a process.
 */
export function wantsKeeper(args: readonly string[]): boolean {
  const [command, ...words] = args.slice(leadingOptions(args));
  if (command !== 'mount' || !words.some((word) => /^(--foreground$|-n*f)/.test(word))) return false;
  if (words.includes('--replace')) return true;
  const options = words.flatMap((word, at) =>
    /^(-o|--options)$/.test(words[at - 1] ?? '') ? word.split(',') : [],
  );
  const last = (pattern: RegExp): string | undefined => options.findLast((option) => pattern.test(option));
  return last(/^(no)?intentlog$/) !== 'nointentlog' && last(/^driver=/) !== 'driver=fuse-native';
}
