import { newRecord } from '../../core/backups/rounds.ts';
import {
  type BackupRecord,
  BackupRecords,
  BackupSchedules,
  type BackupsShown,
} from '../../gen/ringfs/v1/backup_schedules.ts';
import type { SettingKind, StoredSetting } from './setting-store.ts';

export const BACKUPS: SettingKind<BackupSchedules, BackupRecords> = {
  name: 'backups',
  settings: BackupSchedules,
  state: BackupRecords,
};

export type StoredBackups = StoredSetting<BackupSchedules, BackupRecords>;

export const recordOf = ({ records }: BackupRecords, place: string): BackupRecord =>
  records.find((each) => each.place === place) ?? newRecord(place);

export const withRecord = ({ records }: BackupRecords, record: BackupRecord): BackupRecords => ({
  records: [...records.filter(({ place }) => place !== record.place), record],
});

export const backupsShown = ({ settings, state, isLocked }: StoredBackups): BackupsShown => ({
  schedules: (settings?.schedules ?? []).map(({ plan, password, bucket }) => ({
    plan,
    record: recordOf(state, plan!.place),
    hasPassword: password !== '',
    endpoint: bucket?.endpoint ?? '',
  })),
  isLocked,
});
