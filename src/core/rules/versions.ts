import { NAME_BYTES_MAX, READDIR_ENTRIES_MAX } from '../../base/limits.ts';
import type { PathSettingsRequest } from '../../gen/ringfs/v1/paths.ts';
import type { HoldTree, PurgeOwn, ReadVersions } from '../../gen/ringfs/v1/versions.ts';
import { SNAPSHOT_REQUEST_BYTES } from '../namespace/limits.ts';
import { logIndex, login, nothing } from './fields.ts';
import { PATH_LENGTH_MAX } from './limits.ts';
import {
  bytesOf,
  bytesUpTo,
  free,
  judgedLater,
  listOf,
  message,
  oneOf,
  optional,
  type Rule,
  required,
  textUpTo,
} from './rule.ts';

/** Requests about the past of a path. */

const name = bytesUpTo(NAME_BYTES_MAX);
/** A search keeps a scan open for each name. */
export const NAMES_MAX = 512;

export const readVersions: Rule<ReadVersions> = message({
  names: listOf(name, NAMES_MAX),
  question: required(
    oneOf<NonNullable<ReadVersions['question']>>({
      versions: message({ before: optional(logIndex) }),
      deleted: message({ after: name }),
      removal: nothing,
      links: message({ inos: listOf(judgedLater, READDIR_ENTRIES_MAX), moment: optional(logIndex) }),
      changed: message({ from: logIndex, to: optional(logIndex) }),
      unchanged: message({
        directories: listOf(judgedLater, READDIR_ENTRIES_MAX),
        from: logIndex,
        to: logIndex,
      }),
    }),
  ),
  visitor: optional(
    message({
      root: judgedLater,
      added: optional(message({ sec: free, nsec: free })),
      name: optional(login),
    }),
  ),
});

export const purgeOwn: Rule<PurgeOwn> = message({
  root: optional(judgedLater),
  names: listOf(name, NAMES_MAX),
  uid: free,
  request: bytesOf(SNAPSHOT_REQUEST_BYTES),
  planned: optional(logIndex),
});

export const holdTree: Rule<HoldTree> = message({
  request: bytesOf(SNAPSHOT_REQUEST_BYTES),
  ino: judgedLater,
  path: textUpTo(PATH_LENGTH_MAX),
  setMilestone: free,
  noteBackup: optional(message({ path: textUpTo(PATH_LENGTH_MAX), timeMs: free, files: free, bytes: free })),
});

/** Further trees of one undelete count as new directories. */
export const RESTORED_TREES_MAX = 65_536;
/** Subdirectories that the leader notes for the mount points of one session. */
export const MOUNTED_DIRECTORIES_MAX = 1_024;

export const pathSettings: Rule<PathSettingsRequest> = message({
  question: required(
    oneOf<NonNullable<PathSettingsRequest['question']>>({
      find: message({ ino: judgedLater }),
      room: message({ ino: judgedLater }),
      mounted: message({ inos: listOf(judgedLater, MOUNTED_DIRECTORIES_MAX) }),
      plan: message({ present: judgedLater, copy: judgedLater }),
      handOver: message({
        top: judgedLater,
        original: judgedLater,
        moment: logIndex,
        aside: judgedLater,
        deferred: free,
        login: optional(login),
        staging: judgedLater,
        made: required(
          message({
            inos: listOf(judgedLater, RESTORED_TREES_MAX),
            time: required(message({ sec: free, nsec: free })),
          }),
        ),
      }),
    }),
  ),
});
