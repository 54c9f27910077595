import type { Command } from 'commander';
import { integer } from '../values.ts';
import { askingLeader, commands, lazily } from './common.ts';

const SESSIONS_HELP = `
A session is a mount, a gateway, a synced folder or a program that is connected to the cluster. A
delegation is a directory that only this session uses for now. With the key of a client, only the
sessions of that key are shown.`;

/** Commands that show what clients do, and the one for bug reports. */
export function addInspection(root: Command): void {
  askingLeader(root.command('sessions'), 'give up looking for the leader after this time')
    .description('show the mounts and other clients of the cluster, and what they hold')
    .argument('[id]', 'only this session, with each lock and delegation', integer(1, Number.MAX_SAFE_INTEGER))
    .option('-l, --long', 'each lock and delegation of all sessions')
    .addHelpText('after', SESSIONS_HELP)
    .action(lazily(commands.sessions, (module) => module.runSessions));
}
