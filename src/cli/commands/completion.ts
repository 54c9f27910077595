import type { CommandUnknownOpts } from 'commander';
import { chosenCluster } from '../../admin/discovery/chosen-cluster.ts';
import { useAdministratorKeys } from '../../admin/discovery/keys.ts';
import { withFiles } from '../../admin/file-session.ts';
import { leadingOptions } from '../../base/leading-options.ts';
import type { FileInfo } from '../../client/files/file-info.ts';
import { parseLocalPath } from '../../text/local-path.ts';
import { write } from '../../text/output.ts';
import type { Shell } from '../../text/values.ts';

/** Completion of the command line: scripts for shells, and the words that they ask for. */

/**
 * `ringfs complete` prints the candidates for the last word. Without any, the shell offers files.
 */
const SCRIPTS: Readonly<Record<Shell, string>> = {
  bash: `_ringfs() {
  local IFS=$'\\n'
  COMPREPLY=($(ringfs complete -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
  [[ \${COMPREPLY[0]} == */ ]] && compopt -o nospace
}
complete -o default -F _ringfs ringfs
`,
  zsh: `#compdef ringfs
_ringfs() {
  local -a found
  found=("\${(@f)$(ringfs complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)}")
  if [[ -z "\${found[1]}" ]]; then _files; return; fi
  compadd -Q -S '' -- "\${(@M)found:#*/}"
  compadd -- "\${(@)found:#*/}"
}
compdef _ringfs ringfs
`,
  fish: `function __ringfs_complete
  set -l words (commandline -opc) (commandline -ct)
  ringfs complete -- $words[2..-1] 2>/dev/null
end
complete -c ringfs -a '(__ringfs_complete)'
`,
};

export async function runCompletion(shell: Shell): Promise<void> {
  await write(SCRIPTS[shell]);
}

/** Which arguments of a command are paths of the tree: all, the first, or all after the first. */
const TREE_PATHS: Readonly<Record<string, 'all' | 'first' | 'later'>> = {
  ls: 'all',
  cat: 'all',
  stat: 'all',
  info: 'all',
  rm: 'all',
  mkdir: 'all',
  du: 'all',
  find: 'all',
  cp: 'all',
  mv: 'all',
  history: 'all',
  diff: 'all',
  restore: 'all',
  undelete: 'all',
  clone: 'all',
  get: 'first',
  put: 'later',
};

/** A shell waits for the answer. */
const TIMEOUT_SECONDS = 2;
/** More names help nobody. */
const PATHS_MAX = 500;

export type ListTree = (
  directory: string,
) => AsyncIterable<Pick<FileInfo, 'type'> & { readonly name: string }>;

/** Words that can stand at the end of a command line. `words` begins after `ringfs`. */
export async function candidates(
  root: CommandUnknownOpts,
  line: readonly string[],
  list: ListTree,
): Promise<string[]> {
  const words = line.slice(leadingOptions(line));
  // The last word is the value of an option.
  if (words.length === 0 && line.length > 0) return [];
  const last = words.at(-1) ?? '';
  let command = root;
  let at = 0;
  for (; at < words.length - 1; at++) {
    const next = command.commands.find((each) => each.name() === words[at]);
    if (next === undefined) break;
    command = next;
  }
  const help = command.createHelp();
  if (last.startsWith('-')) {
    const flags = help.visibleOptions(command).map(({ long, short }) => long ?? short ?? '');
    return flags.filter((flag) => flag.startsWith(last));
  }
  const commands = help.visibleCommands(command).map((each) => each.name());
  if (commands.length > 0) return commands.filter((name) => name.startsWith(last));
  const before = words.slice(at, -1).filter((word) => !word.startsWith('-')).length;
  const kind = TREE_PATHS[command.name()];
  if (kind === undefined || (kind === 'first' && before > 0) || (kind === 'later' && before === 0)) return [];
  return await treePaths(last, list);
}

async function treePaths(begin: string, list: ListTree): Promise<string[]> {
  const directory = begin.slice(0, begin.lastIndexOf('/') + 1);
  const found: string[] = [];
  for await (const { name, type } of list(directory === '' ? '/' : directory)) {
    if (`${directory}${name}`.startsWith(begin)) {
      found.push(`${directory}${name}${type === 'directory' ? '/' : ''}`);
    }
    if (found.length === PATHS_MAX) break;
  }
  return found;
}

/** Prints candidates, one a line. Prints nothing if the cluster does not answer. */
export async function runComplete(words: readonly string[], root: CommandUnknownOpts): Promise<void> {
  const flagValue = (flag: string): string | undefined => words[words.indexOf(flag) + 1 || words.length];
  const pathOf = (flag: string): string | undefined => {
    const text = flagValue(flag);
    return text === undefined ? undefined : parseLocalPath(text);
  };
  const list: ListTree = async function* (directory) {
    const found: (Pick<FileInfo, 'type'> & { name: string })[] = [];
    const named = {
      servers: flagValue('--servers')?.split(','),
      data: pathOf('--data'),
      key: pathOf('--key'),
    };
    const chosen = await chosenCluster(named);
    useAdministratorKeys(chosen.key);
    await withFiles({ ...chosen, timeout: TIMEOUT_SECONDS }, async ({ files }) => {
      for await (const file of files.list(directory)) found.push(file);
    });
    yield* found;
  };
  const found = await candidates(root, words, list).catch((): string[] => []);
  if (found.length > 0) await write(`${found.join('\n')}\n`);
}
