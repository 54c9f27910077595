/** The commands whose actions scripts/bundle.mjs puts into dist/cli/brief.cjs. */
const BRIEF_COMMANDS: readonly string[] =
  'status ls cat stat info put get cp mv rm mkdir chown chmod du find'.split(' ');

/** The options that name a cluster may stand before the command. */
const CLUSTER_OPTION = /^--(?:servers|data|key)(=|$)/;

/** Whether brief.cjs can run this command line. The whole program can run each. */
export function isBrief([first = '', ...rest]: readonly string[]): boolean {
  const option = CLUSTER_OPTION.exec(first);
  return option === null ? BRIEF_COMMANDS.includes(first) : isBrief(rest.slice(option[1] === '=' ? 0 : 1));
}
