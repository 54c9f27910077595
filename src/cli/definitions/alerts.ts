import { Argument, type Command, Option } from 'commander';
import { ALERT_DELAY_SECONDS_MAX, ALERT_WAYS, BACKUP_WITHIN_SECONDS_MAX } from '../../core/rules/alerts.ts';
import { duration } from '../../text/values.ts';
import { askingLeader, type Flags, lazily } from './common.ts';
import { dryRun } from './guards.ts';

const ALERT_HELP = `
The cluster reports each problem of ringfs status --check, and also its end.
Examples:
  ringfs alert set --mail-to it@example.org --smtp smtp://mail.example.org
  ringfs alert set --webhook https://chat.example.org/hooks/SECRET`;

export function addAlert(root: Command) {
  const alert = root
    .command('alert')
    .description('messages about problems, by mail or webhook: set, show, test, remove')
    .addHelpText('after', ALERT_HELP);
  const add = (name: string) => askingLeader(alert.command(name), 'give up after this time');
  const set = add('set')
    .description('send a test, and then store these settings; the others stay, but those of mail go together')
    .option('--mail-to <addresses>', 'recipients, separated by commas; needs --smtp')
    .option('--smtp <url>', 'mail server, as smtp://[USER@]HOST[:PORT] or smtps://...')
    .option('--password-file <file>', 'has the password of that user')
    .option('--mail-from <address>', 'sender (default: the first recipient)')
    .option('--webhook <url>', 'gets each message as JSON')
    .option('--heartbeat <url>', 'gets a request each minute, so that a monitor notices silence')
    .option('--name <name>', 'of the cluster in messages (at first: RingFS)')
    .addOption(
      new Option('--delay <time>', 'report what has lasted for this time (at first: 1m)').argParser(
        duration(1, ALERT_DELAY_SECONDS_MAX),
      ),
    )
    .addOption(
      new Option(
        '--backup-within <time>',
        'report if the whole tree has no backup of this age, such as 26h; 0 for never',
      ).argParser(duration(0, BACKUP_WITHIN_SECONDS_MAX)),
    )
    .addOption(dryRun());
  set.action(lazily(() => import('../commands/alert.ts'), 'runAlertSet'));
  add('show')
    .description('show the settings, without their secrets')
    .action(lazily(() => import('../commands/alert.ts'), 'runAlertShow'));
  add('test')
    .description('send a test from each metadata server')
    .action(lazily(() => import('../commands/alert.ts'), 'runAlertTest'));
  add('remove')
    .description('send nothing more in this way')
    .addArgument(new Argument('<way>', 'what to remove').choices(ALERT_WAYS))
    .addOption(dryRun())
    .action(lazily(() => import('../commands/alert.ts'), 'runAlertRemove'));
  return { set };
}

export type AlertSetFlags = Flags<typeof addAlert, 'set'>;
