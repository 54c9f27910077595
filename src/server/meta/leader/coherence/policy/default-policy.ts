import { Contention } from './contention.ts';
import { DowngradePace } from './downgrade-pace.ts';
import { GrantChoice } from './grant-choice.ts';
import { LockRivals } from './lock-rivals.ts';
import type { CoherencePolicy, LeaderView } from './policy.ts';
import { SharedFilesChoice } from './shared-files-choice.ts';
import { directoriesUsedBy, SLICE_HAND_OVERS, unitsOfFile } from './units.ts';

/** The time slices of all other members together, for which one member waits. */
export const ROUND_MS = 50;
/** A shorter time slice would spend most of its time on the hand-over. */
const SLICE_MS_MIN = 15;
/** The largest factor by which slow hand-overs lengthen a time slice. */
export const SLICE_STRETCH_MAX = 3;

/** The heuristics of docs/internals/coherence-policy.md. */
export function defaultPolicy(view: LeaderView, filesPerUpgrade?: number): CoherencePolicy {
  const grants: GrantChoice = new GrantChoice(
    view,
    (file) => contention.hasSlices(file),
    (directory) => contention.hasStalled(directory),
  );
  const contention = new Contention(view, (directory) => grants.pauseLeftMs(directory));
  const sharedFiles = new SharedFilesChoice(view, filesPerUpgrade);
  const lockRivals = new LockRivals(view.timers);
  return {
    observe: (event) => {
      grants.observe(event);
      contention.observe(event);
      if (event.kind === 'applied') sharedFiles.applied(event.session, event.changes);
    },
    grants: (session, occasion) => grants.choose(session, occasion),
    // The batch of an fsync costs as much as a commit.
    delegatesNewFiles: (session) => grants.delegatesNewFiles(session) && !contention.syncsEachFile(session),
    isContended: (directory) => grants.isContended(directory),
    contendedMs: (ino) => contention.contendedMs(ino),
    lockRivalMs: (session, file) => lockRivals.asked(session, file),
    unitsOf: (session, ops, inode) =>
      inode ? unitsOfFile(inode, ops, !contention.isWriter(session, inode.ino)) : directoriesUsedBy(ops),
    members: (unit) => contention.members(unit),
    wantsSlice: (session, unit) => contention.wantsSlice(session, unit),
    furtherUnits: (session, needed) => contention.furtherUnits(session, needed),
    sliceMs: (units, handOverMs) => {
      // Requests can outlast the slices. Their sessions would then wait for nothing.
      if (units.every((unit) => contention.hasStalled(unit))) return 0;
      const others = Math.max(1, ...units.map((unit) => contention.members(unit).length - 1));
      const shareMs = Math.max(SLICE_MS_MIN, ROUND_MS / others);
      // A holder that syncs each file would get only a few files for one hand-over.
      if (units.some((unit) => contention.hasResumed(unit))) return Math.floor(SLICE_STRETCH_MAX * shareMs);
      const wantedMs = Math.max(shareMs, SLICE_HAND_OVERS * handOverMs);
      return Math.floor(Math.min(wantedMs, SLICE_STRETCH_MAX * shareMs));
    },
    downgradesOf: (holder) => new DowngradePace(view, holder),
    keepsFilesShared: (holder, directory, cause) => sharedFiles.keeps(holder, directory, cause),
  };
}
