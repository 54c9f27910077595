import { assert, unreachable } from '../../../base/assert.ts';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { instantOfMs } from '../../../base/instant.ts';
import {
  type BeginDelta,
  type ChangeMirror,
  type DamagedFile,
  type FinishDelta,
  type Follow,
  type MirrorPeer,
  MirrorRole,
  type MirrorRow,
} from '../../../gen/ringfs/v1/mirror.ts';
import { fail } from '../context.ts';
import { skipInos } from '../counters.ts';
import { changeHistory, historyOf } from '../history/totals.ts';
import { CLUSTER_KEY, COUNTERS_KEY, inodeKey, snapshotKey } from '../keys.ts';
import { LEVEL, levelOf } from '../level.ts';
import { done, refused } from '../outcome.ts';
import { ATTR, CLUSTER, COUNTERS, MIRROR, SNAPSHOT } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';
import { isUnfinished, MIRROR_KEY, mirrorOf, SHOWN_SNAPSHOT, takesWrites, UNFINISHED } from './row.ts';

/** The standbys that a source remembers. */
export const STANDBYS_MAX = 8;
/**
 * A source with more has lost its disks rather than some files. The standby should not follow it.
 */
const DAMAGED_FILES_MAX = 256;

interface Step {
  readonly rows: Rows;
  readonly index: number;
  readonly command: ChangeMirror;
  readonly row: MirrorRow;
}

/** Changes the role of the cluster, or the state of its delta. */
export function changeMirror(rows: Rows, index: number, command: ChangeMirror): ApplyOutcome {
  const row = mirrorOf(rows);
  try {
    const changes = changesOf({ rows, index, command, row });
    const isNote = ['noteStandby', 'forgetStandby', 'noteDamage'].includes(command.change?.$case ?? '');
    const mirror = { ...row, ...changes, version: isNote ? row.version : index };
    assert(mirror.shown > 0 || !isUnfinished(mirror), 'a standby has a moment to show during a delta');
    rows.write(MIRROR_KEY, MIRROR, mirror);
    return { ...done(index), mirror };
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    return refused(index, error.code, error.reason);
  }
}

/** Throws FsError before it writes a row. */
function changesOf(step: Step): Partial<MirrorRow> {
  const { rows, row } = step;
  const change = step.command.change ?? fail('EINVAL', 'no change');
  switch (change.$case) {
    case 'freeze':
      if (row.shown > 0) fail('EBUSY', 'the cluster is a standby');
      if (change.value.ifEmpty) checkEmpty(rows);
      return { role: MirrorRole.FROZEN };
    case 'thaw':
      if (row.shown > 0) fail('EBUSY', 'the cluster is a standby');
      return { role: MirrorRole.UNSPECIFIED };
    case 'follow':
      return follow(step, change.value);
    case 'begin':
      return begin(step, change.value);
    case 'finish':
      return finish(step, change.value);
    case 'noteStandby':
      // A mirror of the old direction may still be running after a switch.
      if (row.shown > 0 && row.source?.identity === change.value.identity) return {};
      return { standbys: [...without(row, change.value.identity), change.value].slice(-STANDBYS_MAX) };
    case 'forgetStandby':
      return { standbys: without(row, change.value) };
    case 'noteDamage':
      return noteDamage(step, change.value);
    default:
      return unreachable(change);
  }
}

const without = ({ standbys }: MirrorRow, identity: string): MirrorPeer[] =>
  standbys.filter((standby) => standby.identity !== identity);

function noteDamage({ rows, row, command }: Step, file: DamagedFile): Partial<MirrorRow> {
  if (levelOf(rows.read(CLUSTER_KEY, CLUSTER)) < LEVEL.safetyNets) {
    fail('EINVAL', `passing over it needs cluster level ${LEVEL.safetyNets} on the standby`);
  }
  if (row.writer !== command.session) fail('EAGAIN', 'another process has taken the delta over');
  const others = row.damaged?.files.filter(({ ino }) => ino !== file.ino) ?? [];
  const files = file.blockId.length === 0 ? others : [...others, file];
  if (files.length > DAMAGED_FILES_MAX) fail('EINVAL', `${DAMAGED_FILES_MAX} other files are damaged too`);
  return { damaged: files.length === 0 ? undefined : { files } };
}

function checkEmpty(rows: Rows): void {
  if (rows.read(inodeKey(ROOT_INO), ATTR)?.size !== 0) fail('ENOTEMPTY', 'the cluster has files');
}

function follow(step: Step, { source, ownMoment, related }: Follow): Partial<MirrorRow> {
  const { rows, index, row } = step;
  if (source === undefined) fail('EINVAL', 'a standby has a source');
  if (takesWrites(row)) fail('EBUSY', 'the cluster takes writes');
  if (isUnfinished(row)) fail('EBUSY', UNFINISHED);
  if (!related) {
    checkEmpty(rows);
    // The source has other inodes under their numbers.
    if (rows.read(COUNTERS_KEY, COUNTERS)?.inodes !== 1) fail('EAGAIN', 'deleted files are still in use');
  }
  show(step);
  return {
    role: MirrorRole.STANDBY,
    source,
    ownMoment: related ? ownMoment : index,
    shown: index,
    standbys: without(row, source.identity),
  };
}

function begin({ row, command }: Step, { after, promoting }: BeginDelta): Partial<MirrorRow> {
  if (row.shown === 0) fail('EROFS', 'the cluster is no standby');
  if (row.role === MirrorRole.PROMOTING && !promoting) fail('EROFS', 'the standby is being promoted');
  // The delta would otherwise lead to an older moment, or start from another one.
  if (row.version !== after) fail('EAGAIN', 'the standby has changed meanwhile');
  return { role: promoting ? MirrorRole.PROMOTING : row.role, writer: command.session };
}

function finish(step: Step, { source, promotes }: FinishDelta): Partial<MirrorRow> {
  const { rows, index, command, row } = step;
  if (row.writer !== command.session) fail('EAGAIN', 'another process has taken the delta over');
  const common = source && { source, ownMoment: index };
  show(step);
  if (!promotes) return { ...common, shown: index, writer: 0 };
  // The index stays a last moment, so the journal has each change after it.
  rows.del(snapshotKey(SHOWN_SNAPSHOT));
  changeHistory(rows, index, { snapshots: historyOf(rows).snapshots - 1 });
  // The old source may have used further numbers, and may come back.
  skipInos(rows, index, command.nextIno);
  return { ...common, role: MirrorRole.UNSPECIFIED, shown: 0, writer: 0 };
}

/** Makes the present the moment that the standby shows. */
function show({ rows, index, command: { timeMs }, row }: Step): void {
  rows.write(snapshotKey(SHOWN_SNAPSHOT), SNAPSHOT, {
    name: SHOWN_SNAPSHOT,
    root: ROOT_INO,
    path: '/',
    moment: index,
    time: instantOfMs(timeMs),
    request: EMPTY_BYTES,
    schedule: '',
    silentClients: [],
  });
  const snapshots = historyOf(rows).snapshots + Number(row.shown === 0);
  changeHistory(rows, index, { snapshots, lastMoment: index });
}
