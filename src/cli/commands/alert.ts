import { askLeader } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { settingsProblem } from '../../daemon/alerts/check-settings.ts';
import type { AlertsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { AlertSettings, AlertsShown, MailSettings } from '../../gen/ringfs/v1/alerts.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { didOrWould, dryRunJson, report } from '../../text/output.ts';
import { readPassword } from '../../text/password-file.ts';
import { formatDuration } from '../../text/values.ts';
import type { AlertSetFlags } from '../definitions/alerts.ts';

/** A test waits for each step of a mail server. */
const TEST_TIMEOUT_MS = 120_000;
const NONE = 'no alerts are set';

async function ask(flags: ClusterFlags, request?: AlertsRequest['ask']): Promise<AlertsShown | undefined> {
  const options = { hint: 'see: ringfs alert set --help', timeoutMs: TEST_TIMEOUT_MS };
  const dryRun = flags.dryRun === true;
  return (await askLeader(clientOf(flags), 'manageAlerts', { ask: request, dryRun }, options)).value.shown;
}

function print(flags: ClusterFlags, shown: AlertsShown | undefined, ...last: string[]): void {
  const json = { alerts: shown ?? null, ...dryRunJson(flags) };
  report(flags, json, shown === undefined ? [...last, NONE] : [...linesOf(shown), ...last]);
}

function linesOf(shown: AlertsShown): string[] {
  const { mail, webhook, heartbeat, name, delaySeconds, backupWithinSeconds, failures } = shown;
  return [
    ...(mail === undefined ? [] : [`mail: ${mail}`]),
    ...(webhook === undefined ? [] : [`webhook: at ${webhook}`]),
    ...(heartbeat === undefined ? [] : [`heartbeat: at ${heartbeat}`]),
    `${name} reports each problem that has lasted for ${formatDuration(1_000 * delaySeconds)}`,
    ...(backupWithinSeconds === 0
      ? []
      : [`it expects a backup within ${formatDuration(1_000 * backupWithinSeconds)}`]),
    ...failures.map(({ channel, reason }) => `the ${channel} cannot be used: ${reason}`),
  ];
}

function mailOf({ mailTo, smtp, mailFrom, passwordFile }: AlertSetFlags): MailSettings | undefined {
  if ((mailTo ?? smtp ?? mailFrom ?? passwordFile) === undefined) return undefined;
  if (mailTo === undefined || smtp === undefined) {
    throw usageError('mail needs --mail-to and --smtp', 'give all settings of the mail in one command');
  }
  const to = mailTo.split(',').map((address) => address.trim());
  const password = passwordFile === undefined ? '' : readPassword(passwordFile);
  return { server: smtp, password, from: mailFrom ?? to[0]!, to };
}

export async function runAlertSet(flags: AlertSetFlags): Promise<void> {
  const { webhook, heartbeat, name, delay: delaySeconds, backupWithin: backupWithinSeconds } = flags;
  const value: AlertSettings = {
    mail: mailOf(flags),
    webhook,
    heartbeat,
    name,
    delaySeconds,
    backupWithinSeconds,
  };
  const problem = Object.values(value).every((each) => each === undefined)
    ? 'name at least one setting'
    : settingsProblem(value);
  if (problem !== undefined) throw usageError(problem, 'see: ringfs alert set --help');
  const shown = await ask(flags, { $case: 'set', value });
  const tested =
    (value.mail ?? webhook ?? heartbeat) === undefined
      ? ''
      : `${didOrWould(flags, 'sent', 'send')} a test, and `;
  print(flags, shown, `${tested}${didOrWould(flags, 'stored', 'store')} the settings`);
}

export async function runAlertShow(flags: ClusterFlags): Promise<void> {
  print(flags, await ask(flags));
}

export async function runAlertRemove(way: string, flags: ClusterFlags): Promise<void> {
  const what = way === 'all' ? 'all alerts' : `the ${way}`;
  print(
    flags,
    await ask(flags, { $case: 'remove', value: way }),
    `${didOrWould(flags, 'removed', 'remove')} ${what}`,
  );
}

/** Each metadata server may become the leader, so each one must reach the recipients. */
export async function runAlertTest(flags: ClusterFlags): Promise<void> {
  if ((await ask(flags)) === undefined) throw new CliError(NONE, 'see: ringfs alert set --help');
  const members = await clientOf(flags).members();
  const servers = await Promise.all(
    members.map(async ({ id, address }) => ({ id, failures: await testAt(address) })),
  );
  const lines = servers.map(({ id, failures }) => `${id}: ${failures.join('; ') || 'sent'}`);
  report(flags, { servers }, lines);
  if (servers.some(({ failures }) => failures.length > 0)) {
    throw new CliError(
      'not each server can send the alerts',
      'check the settings, and the firewall of that server',
    );
  }
}

async function testAt(address: string): Promise<string[]> {
  const request = { ask: { $case: 'test', value: true }, dryRun: false } as const;
  try {
    const { result } = await callAdmin(address, 'manageAlerts', request, TEST_TIMEOUT_MS);
    const shown = result?.$case === 'state' ? result.value.shown : undefined;
    return (
      shown?.failures.map(({ channel, reason }) => `${channel}: ${reason}`) ?? [
        'it does not have the settings yet',
      ]
    );
  } catch (error) {
    return [(error as Error).message];
  }
}
