/** The options that name a cluster. They may stand before the name of a command. */
export const CLUSTER_FLAGS: readonly string[] = ['--servers', '--data', '--key'];

/** The number of words at the start of `args` that are such options and their values. */
export function leadingOptions(args: readonly string[]): number {
  let count = 0;
  for (;;) {
    const word = args[count] ?? '';
    if (CLUSTER_FLAGS.includes(word) && count + 1 < args.length) count += 2;
    else if (CLUSTER_FLAGS.some((flag) => word.startsWith(`${flag}=`))) count += 1;
    else return count;
  }
}
