import { Argument, type Command } from 'commander';
import { MIB } from '../../base/limits.ts';
import { duration } from '../../text/duration.ts';
import { integer, parseSize, SHELLS } from '../../text/values.ts';
import { askingLeader, type Flags, lazily, ofCluster, servers } from './common.ts';

const INTERVAL_SECONDS_MAX = 3_600;
const JOBS_MAX = 64;
const SMALL_FILES_MAX = 100_000;

const DOCTOR_HELP = `
Exit status: 0 everything works, 1 something does not. Warnings do not count.`;

const COMPLETION_HELP = `
bash:  ringfs completion bash > /etc/bash_completion.d/ringfs
zsh:   ringfs completion zsh > "\${fpath[1]}/_ringfs"
fish:  ringfs completion fish > ~/.config/fish/completions/ringfs.fish`;

/** Commands that show how a cluster does. */
export function addDiagnosis(root: Command) {
  const top = ofCluster(root.command('top').addOption(servers()))
    .description('watch servers, the busiest clients and events live; quit with q')
    .option('-i, --interval <seconds>', 'time between two looks', duration(1, INTERVAL_SECONDS_MAX), 2)
    .option('--once', 'print one frame')
    .option('--json', 'print the load of servers and clients once, as JSON');
  top.action(lazily(() => import('../commands/top/top.ts'), 'runTop'));
  askingLeader(root.command('doctor'), 'give up when the cluster does not answer for this time')
    .description('check this machine and the cluster, and say what to do')
    .addHelpText('after', DOCTOR_HELP)
    .action(lazily(() => import('../commands/doctor/doctor.ts'), 'runDoctor'));
  const bench = askingLeader(root.command('bench'), 'give up when no server answers for this time')
    .description('measure a mount or any other directory; without one, the cluster itself')
    .argument('[dir]', 'directory of this machine')
    .option('--big-size <size>', 'size of a big file', parseSize, 256 * MIB)
    .option('--small-size <size>', 'size of a small file', parseSize, MIB / 8)
    .option('--small-count <n>', 'number of small files', integer(1, SMALL_FILES_MAX), 100)
    .option('-j, --jobs <n>', 'files at the same time', integer(1, JOBS_MAX), 1);
  bench.action(lazily(() => import('../commands/bench/bench.ts'), 'runBench'));
  return { top, bench };
}

export type TopFlags = Flags<typeof addDiagnosis, 'top'>;
export type BenchFlags = Flags<typeof addDiagnosis, 'bench'>;

export function addCompletion(root: Command): void {
  root
    .command('completion')
    .description('print the completion script of a shell')
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .addHelpText('after', COMPLETION_HELP)
    .action(lazily(() => import('../commands/completion.ts'), 'runCompletion'));
  root
    .command('complete', { hidden: true })
    .argument('[words...]')
    .action(async (words) => (await import('../commands/completion.ts')).runComplete(words, root));
}
