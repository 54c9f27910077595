import { Argument, type Command } from 'commander';
import { MIB } from '../../base/limits.ts';
import { LEVEL_MAX } from '../../core/namespace/level.ts';
import { parseUser } from '../../daemon/gateway/local-users.ts';
import { report } from '../../text/output.ts';
import { duration, integer, parseSize, SHELLS } from '../../text/values.ts';
import { askingLeader, type Flags, json, lazily, ofCluster, servers } from './common.ts';

const INTERVAL_SECONDS_MAX = 3_600;
const JOBS_MAX = 64;
const SMALL_FILES_MAX = 100_000;

const DOCTOR_HELP = `
Exit status: 0 everything works, 1 something does not. Warnings do not count.`;

const COMPLETION_HELP = `
bash:  ringfs completion bash > /etc/bash_completion.d/ringfs
zsh:   ringfs completion zsh > "\${fpath[1]}/_ringfs"
fish:  ringfs completion fish > ~/.config/fish/completions/ringfs.fish`;
const DURATION_SECONDS_MAX = 86_400;
/** PID_MAX_LIMIT of Linux. */
const PID_MAX = 4 * 1024 * 1024;

const PROFILE_HELP = `
The times are those from the request of the kernel to the reply of the mount. What the kernel answers
from its own cache is not seen. Only the user who has mounted, and root, may look.

  ringfs profile /mnt/ringfs                  live; q quits
  ringfs profile /mnt/ringfs -d 30s --json    one report of half a minute`;

const SESSIONS_HELP = `
A session is a mount, a gateway, a synced folder or a program that is connected to the cluster. A
delegation is a directory that only this session uses for now. With the key of a client, only the
sessions of that key are shown.

The second table has the clients that were busy in the last 5 s, each with its busiest user and the
directory of most of that user's work. A client before version 0.4.0 does not tell its load.`;

const EVICT_HELP = `
Other clients wait up to 90 s for the locks and pending changes of a silent mount. If its machine is
off, this command ends the wait. 'ringfs status' and 'ringfs sessions' show the number of the session.

Nothing is deleted. If the mount comes back, it stores its changes, as conflict copies where others have
written meanwhile. Its programs that had locks get errors. A client that answers cannot be evicted.

  ringfs evict 1742`;

const DEBUG_HELP = `
The file has versions, the findings of doctor, the status of the cluster, its sessions, the mounts and
RingFS processes of this machine with their settings, and the ends of their logs. It has no keys,
passwords or tokens, and no content of files. It does have names of machines, users and files.
What cannot be collected, as when the cluster is down, is noted in it.`;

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

export function addVersion(root: Command, version: string): void {
  root
    .command('version')
    .description('print the version of this program')
    .addOption(json())
    .action((flags) => {
      const { versions, platform, arch } = process;
      report(flags, { version, levelMax: LEVEL_MAX, node: versions.node, platform, arch }, version);
    });
}

/** Commands that show what clients do, and the one for bug reports. */
export function addInspection(root: Command) {
  const sessions = askingLeader(root.command('sessions'), 'give up looking for the leader after this time')
    .description('show the mounts and other clients of the cluster, their load, and what they hold')
    .argument('[id]', 'only this session, with each lock and delegation', integer(1, Number.MAX_SAFE_INTEGER))
    .option('-l, --long', 'each lock and delegation of all sessions')
    .addHelpText('after', SESSIONS_HELP);
  sessions.action(lazily(() => import('../commands/sessions.ts'), 'runSessions'));
  askingLeader(root.command('evict'), 'give up looking for the leader after this time')
    .description('stop waiting for a silent mount, and free its locks and directories')
    .argument('<session>', 'the number of its session', integer(1, Number.MAX_SAFE_INTEGER))
    .addHelpText('after', EVICT_HELP)
    .action(lazily(() => import('../commands/sessions.ts'), 'runEvict'));
  const profile = root
    .command('profile')
    .description('show which operations of a mount are slow, and whose they are')
    .argument('[dir]', 'mount point, or a directory below it (default: the current directory)')
    .option(
      '-d, --duration <time>',
      'watch this long, and print one report',
      duration(1, DURATION_SECONDS_MAX),
    )
    .option('-i, --interval <time>', 'time of each live report', duration(1, INTERVAL_SECONDS_MAX), 2)
    .option('-p, --pid <pid>', 'only this process', integer(1, PID_MAX))
    .option('-u, --user <user>', 'only this user', parseUser)
    .addOption(json())
    .addHelpText('after', PROFILE_HELP);
  profile.action(lazily(() => import('../commands/profile/profile.ts'), 'runProfile'));
  const debug = ofCluster(root.command('debug').addOption(servers()))
    .description('collect what a bug report needs in one ZIP file, without secrets')
    .option('--out <file>', 'the file; - is standard output (default: ringfs-debug-TIME.zip)')
    .addOption(json())
    .addHelpText('after', DEBUG_HELP);
  debug.action(lazily(() => import('../commands/debug/debug.ts'), 'runDebug'));
  return { sessions, profile, debug };
}

export type SessionsFlags = Flags<typeof addInspection, 'sessions'>;
export type ProfileFlags = Flags<typeof addInspection, 'profile'>;
export type DebugFlags = Flags<typeof addInspection, 'debug'>;
