import type { ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import { SettingKind } from '../../../gen/ringfs/v1/namespace.ts';
import { QuotaKind } from '../../../gen/ringfs/v1/usage.ts';
import { listRetentions, listSchedules } from '../history/read.ts';
import { numberOfKey, TABLE, tableRange } from '../keys.ts';
import type { RowSource } from '../types.ts';
import { listQuotas } from '../usage/read.ts';
import type { Recorded } from './places.ts';

export type SettingName = 'quota' | 'retention' | 'schedule' | 'client' | 'mount';

export const SETTING_NAMES: Readonly<Partial<Record<SettingKind, SettingName>>> = {
  [SettingKind.QUOTA]: 'quota',
  [SettingKind.RETENTION]: 'retention',
  [SettingKind.SCHEDULE]: 'schedule',
  [SettingKind.CLIENT]: 'client',
  [SettingKind.MOUNT]: 'mount',
};

/** Something that an administrator has set for a directory. A quota records no path. */
export interface Setting extends Recorded {
  readonly kind: SettingKind;
  /** Of a schedule or a client. */
  readonly name: string;
}

/** All settings but the quotas, which can be many more. */
export async function listRecordedSettings(
  source: RowSource,
  clients: readonly ClientRights[],
): Promise<Setting[]> {
  const [retentions, schedules] = await Promise.all([listRetentions(source), listSchedules(source)]);
  return [
    ...retentions.map(({ root, path }) => ({ kind: SettingKind.RETENTION, name: '', root, path })),
    ...schedules.map(({ name, root, path }) => ({ kind: SettingKind.SCHEDULE, name, root, path })),
    ...clients.flatMap(({ name, subtree }) =>
      subtree === undefined
        ? []
        : [{ kind: SettingKind.CLIENT, name, root: subtree.ino, path: subtree.path }],
    ),
  ];
}

/** The settings of all directories, also of removed ones. */
export async function listSettings(source: RowSource, clients: readonly ClientRights[]): Promise<Setting[]> {
  const roots = (await listQuotas(source)).flatMap(({ kind, id }) =>
    kind === QuotaKind.DIRECTORY ? [id] : [],
  );
  for await (const [key] of source.scan(tableRange(TABLE.endedQuota))) roots.push(numberOfKey(key));
  const quotas = roots.map((root) => ({ kind: SettingKind.QUOTA, name: '', root, path: '' }));
  return [...quotas, ...(await listRecordedSettings(source, clients))];
}
