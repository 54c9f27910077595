import type { AlertFailure, AlertSettings, AlertsShown } from '../../gen/ringfs/v1/alerts.ts';
import { callUrl } from '../../io/notify/call-url.ts';
import { ALERT_DELAY_SECONDS_DEFAULT, ALERT_SEND_TIMEOUT_MS } from '../limits.ts';
import { forChat, type Message } from './messages.ts';

export const CHANNELS = ['mail', 'webhook', 'heartbeat'] as const;
export type Channel = (typeof CHANNELS)[number];

/** A reason may repeat the answer of a foreign server. */
const REASON_LENGTH_MAX = 300;

/** Resolves with the reason of a failure, which has no secret. An unset channel is left out. */
export type Send = (
  settings: AlertSettings,
  channel: Channel,
  message: Message,
) => Promise<string | undefined>;

export const send: Send = async ({ mail, webhook, heartbeat }, channel, message) => {
  try {
    if (channel === 'mail' && mail !== undefined) {
      const { sendMail } = await import('../../io/notify/send-mail.ts');
      await sendMail(mail, message, ALERT_SEND_TIMEOUT_MS);
    } else if (channel === 'webhook' && webhook !== undefined) {
      await callUrl(webhook, forChat(message), ALERT_SEND_TIMEOUT_MS);
    } else if (channel === 'heartbeat' && heartbeat !== undefined) {
      await callUrl(heartbeat, undefined, ALERT_SEND_TIMEOUT_MS);
    }
    return undefined;
  } catch (error) {
    const { message: reason } = error as Error;
    return (mail?.password ? reason.replaceAll(mail.password, '***') : reason).slice(0, REASON_LENGTH_MAX);
  }
};

export const nameOf = ({ name = 'RingFS' }: AlertSettings): string => name;
export const delaySecondsOf = ({ delaySeconds = ALERT_DELAY_SECONDS_DEFAULT }: AlertSettings): number =>
  delaySeconds;

export function shownOf(settings: AlertSettings, failures: AlertFailure[]): AlertsShown {
  const { mail, webhook, heartbeat } = settings;
  return {
    mail: mail && `to ${mail.to.join(', ')} from ${mail.from}, through ${mail.server}`,
    webhook: webhook && new URL(webhook).host,
    heartbeat: heartbeat && new URL(heartbeat).host,
    name: nameOf(settings),
    delaySeconds: delaySecondsOf(settings),
    backupWithinSeconds: settings.backupWithinSeconds ?? 0,
    failures,
  };
}
