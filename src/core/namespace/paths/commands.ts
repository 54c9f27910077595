import { type MoveSetting, type NoteRestored, SettingKind } from '../../../gen/ringfs/v1/namespace.ts';
import { moveClient } from '../clients.ts';
import { restoredKey } from '../history/keys.ts';
import { moveRetention } from '../history/retention.ts';
import { isNamedDirectory, moveSchedule } from '../history/snapshots.ts';
import { addToHistory, historyOf } from '../history/totals.ts';
import { done, refused } from '../outcome.ts';
import { RESTORED } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { moveQuota } from '../usage/quotas.ts';

/** The commands that follow a restore. docs/internals/past.md explains them. */

type Move = (rows: Rows, index: number, command: MoveSetting) => ApplyOutcome | undefined;

const MOVES: Readonly<Partial<Record<SettingKind, Move>>> = {
  [SettingKind.QUOTA]: moveQuota,
  [SettingKind.RETENTION]: moveRetention,
  [SettingKind.SCHEDULE]: moveSchedule,
  [SettingKind.CLIENT]: moveClient,
};

/**
 * Gives a setting to another directory. The command carries none of its values, so it cannot undo
 * a change that an administrator has made meanwhile, such as the revocation of a key.
 */
export function moveSetting(rows: Rows, index: number, command: MoveSetting): ApplyOutcome {
  if (!isNamedDirectory(rows, command.to)) return refused(index, 'ENOENT', 'the directory was removed');
  return MOVES[command.kind]?.(rows, index, command) ?? refused(index, 'ESTALE', 'it was changed meanwhile');
}

/** A directory is noted once. Without a moment there is no past to continue. */
export function noteRestored(rows: Rows, index: number, { inos, time }: NoteRestored): ApplyOutcome {
  const keys = historyOf(rows).lastMoment === 0 ? [] : inos.map(restoredKey);
  rows.require(keys);
  for (const key of keys) {
    if (rows.read(key, RESTORED) !== undefined) continue;
    rows.write(key, RESTORED, { died: index, time });
    addToHistory(rows, { pastRows: 1 });
  }
  return done(index);
}
