import type { Alerts } from '../../gen/ringfs/v1/alerts.ts';
import { TABLE } from './keys.ts';
import { done } from './outcome.ts';
import { ALERTS } from './rows.ts';
import type { ApplyOutcome, RowSource, Rows } from './types.ts';

const KEY: Uint8Array = Uint8Array.of(TABLE.alerts);

const NO_ALERTS: Alerts = { version: 0, sealedSettings: new Uint8Array(), toldByMail: [], toldByWebhook: [] };

/** Replaces the row, unless it has changed since the leader read it. The value is 0 if so. */
export function changeAlerts(rows: Rows, index: number, next: Alerts): ApplyOutcome {
  const { version } = rows.read(KEY, ALERTS) ?? NO_ALERTS;
  if (version !== next.version) return done(index, 0);
  // A copy, because a view would keep the memory of the whole command.
  rows.write(KEY, ALERTS, { ...next, version: index, sealedSettings: next.sealedSettings.slice() });
  return done(index, 1);
}

export async function readAlerts(source: RowSource): Promise<Alerts> {
  const bytes = await source.get(KEY);
  return bytes === undefined ? NO_ALERTS : ALERTS.decode(bytes);
}
