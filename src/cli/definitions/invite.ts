import { type Command, Option } from 'commander';
import { DAY } from '../../base/duration.ts';
import { duration } from '../../text/duration.ts';
import { integer, parseServerId } from '../../text/values.ts';
import { withRights } from './client.ts';
import { askingLeader, type Flags, lazily } from './common.ts';
import { dryRun } from './guards.ts';

const USES_MAX = 1_000;

const INVITE_HELP = `
An invitation is one secret word that lets a machine join. It is printed only once.
  ringfs invite server | ssh host2 ringfs join
  ringfs invite client laptop --path /home/alice --squash 1001:1001

A server gets the cluster key. A client gets a key of its own: see ringfs client --help.
If the client exists, the machine gets a further key with its rights, and nothing ends.`;

export function addInvite(root: Command) {
  const invite = root
    .command('invite')
    .description('invitations for ringfs join: server, client, list, revoke')
    .addHelpText('after', INVITE_HELP);
  const add = (name: string) => askingLeader(invite.command(name), 'give up after this time');
  const creating = (name: string) =>
    add(name)
      .option('--uses <n>', 'machines that may join with it', integer(1, USES_MAX), 1)
      .addOption(
        new Option('--expires <time>', 'it ends after this time, such as 30m or 7d')
          .argParser(duration(1, 365 * DAY))
          .default(DAY, '24h'),
      );
  const server = creating('server').description('print an invitation for a further server');
  server.action(lazily(() => import('../commands/invite.ts'), 'runInviteServer'));
  const client = withRights(creating('client'))
    .description('print an invitation for a machine that only mounts')
    .argument('[name]', 'of the client (default: the machine names itself)', parseServerId);
  client.action(lazily(() => import('../commands/invite.ts'), 'runInviteClient'));
  add('list')
    .description('show the invitations, and the machines that have used them')
    .action(lazily(() => import('../commands/invite.ts'), 'runInviteList'));
  add('revoke')
    .description('end an invitation; machines that have joined with it stay')
    .argument('<id>', 'as in ringfs invite list, or the invitation itself')
    .addOption(dryRun())
    .action(lazily(() => import('../commands/invite.ts'), 'runInviteRevoke'));
  return { server, client };
}

export type InviteFlags = Flags<typeof addInvite, 'server'>;
export type InviteClientFlags = Flags<typeof addInvite, 'client'>;
