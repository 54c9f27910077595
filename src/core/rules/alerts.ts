import type { AlertsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { AlertSettings } from '../../gen/ringfs/v1/alerts.ts';
import {
  between,
  free,
  listOf,
  message,
  oneOf,
  optional,
  type Rule,
  textThat,
  textUpTo,
  upTo,
} from './rule.ts';

const URL_LENGTH_MAX = 2_048;
/** RFC 5321, 4.5.3.1. */
const MAIL_ADDRESS_LENGTH_MAX = 254;
const RECIPIENTS_MAX = 100;
const NAME_LENGTH_MAX = 64;
export const ALERT_DELAY_SECONDS_MAX: number = 86_400;
export const BACKUP_WITHIN_SECONDS_MAX: number = 365 * 86_400;
export const ALERT_WAYS = ['mail', 'webhook', 'heartbeat', 'all'] as const;

const url = textUpTo(URL_LENGTH_MAX);
const mailAddress = textUpTo(MAIL_ADDRESS_LENGTH_MAX);

export const alertSettings: Rule<AlertSettings> = message({
  mail: optional(
    message({ server: url, password: url, from: mailAddress, to: listOf(mailAddress, RECIPIENTS_MAX) }),
  ),
  webhook: optional(url),
  heartbeat: optional(url),
  name: optional(textUpTo(NAME_LENGTH_MAX)),
  delaySeconds: optional(between(1, ALERT_DELAY_SECONDS_MAX)),
  backupWithinSeconds: optional(upTo(BACKUP_WITHIN_SECONDS_MAX)),
});

export const alertsRequest: Rule<AlertsRequest> = message({
  ask: optional(
    oneOf({
      set: alertSettings,
      remove: textThat((way) => ALERT_WAYS.some((each) => each === way), 'a way of alerts'),
      test: free,
    }),
  ),
  dryRun: free,
});
