import { alertSettings } from '../../core/rules/alerts.ts';
import { textOf } from '../../core/rules/rule.ts';
import type { AlertSettings, MailSettings } from '../../gen/ringfs/v1/alerts.ts';

/** The mail server judges the rest. */
const MAIL_ADDRESS = /^[^\s@<>,;"]+@[^\s@<>,;"]+$/;

function urlOf(text: string, protocols: readonly string[]): URL | undefined {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url !== undefined && protocols.includes(url.protocol) && url.hostname !== '' ? url : undefined;
}

/** Undefined if the settings are valid. It repeats no secret. */
export function settingsProblem(settings: AlertSettings): string | undefined {
  const fault = alertSettings(settings);
  if (fault !== undefined) return textOf(fault);
  for (const name of ['webhook', 'heartbeat'] as const) {
    const url = settings[name];
    if (url !== undefined && urlOf(url, ['http:', 'https:']) === undefined) {
      return `--${name} needs a URL that begins with https:// or http://`;
    }
  }
  return settings.mail && mailProblem(settings.mail);
}

function mailProblem({ server, password, from, to }: MailSettings): string | undefined {
  const url = urlOf(server, ['smtp:', 'smtps:']);
  if (url === undefined || !['', '/'].includes(url.pathname + url.search + url.hash)) {
    return '--smtp needs smtp://[USER@]HOST[:PORT], or the same with smtps://';
  }
  if (url.password !== '') return 'the password belongs into --password-file, and not into --smtp';
  if ((url.username === '') !== (password === '')) {
    return 'a login needs a user in --smtp, and a --password-file that is not empty';
  }
  const wrong = [...to, from].find((address) => !MAIL_ADDRESS.test(address));
  if (wrong !== undefined) return `'${wrong}' is no mail address`;
  return to.length === 0 ? 'mail needs a recipient' : undefined;
}
