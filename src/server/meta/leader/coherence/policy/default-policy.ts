import { Contention } from './contention.ts';
import { DowngradePace } from './downgrade-pace.ts';
import { GrantChoice } from './grant-choice.ts';
import { LockRivals } from './lock-rivals.ts';
import type { CoherencePolicy, LeaderView } from './policy.ts';
import { SharedFilesChoice } from './shared-files-choice.ts';
import { directoriesUsedBy, unitsOfFile } from './units.ts';

/** The time slices of all other members together, for which one member waits. */
export const ROUND_MS = 50;
/** A shorter time slice would spend most of its time on the hand-over. */
const SLICE_MS_MIN = 15;
/** The largest factor by which slow hand-overs lengthen a time slice. */
export const SLICE_STRETCH_MAX = 3;
/** Ratio of a time slice to the last hand-over, during which no member works. */
const SLICE_HAND_OVERS = 4;

function sliceMs(members: number, handOverMs: number): number {
  const shareMs = Math.max(SLICE_MS_MIN, ROUND_MS / Math.max(1, members - 1));
  return Math.floor(Math.min(Math.max(shareMs, SLICE_HAND_OVERS * handOverMs), SLICE_STRETCH_MAX * shareMs));
}

/** The heuristics of docs/internals/coherence-policy.md. */
export function defaultPolicy(view: LeaderView, filesPerUpgrade?: number): CoherencePolicy {
  const grants: GrantChoice = new GrantChoice(
    view,
    (file) => contention.hasSlices(file),
    (directory) => contention.isPaused(directory),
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
    delegatesNewFiles: (session) => grants.delegatesNewFiles(session),
    isContended: (directory) => grants.isContended(directory),
    contendedMs: (ino) => contention.contendedMs(ino),
    lockRivalMs: (session, file) => lockRivals.asked(session, file),
    unitsOf: (session, ops, inode) =>
      inode ? unitsOfFile(inode, ops, !contention.isWriter(session, inode.ino)) : directoriesUsedBy(ops),
    members: (unit) => contention.members(unit),
    wantsSlice: (session, unit) => contention.wantsSlice(session, unit),
    furtherUnits: (session, needed) => contention.furtherUnits(session, needed),
    sliceMs: (units, handOverMs) =>
      sliceMs(Math.max(0, ...units.map((unit) => contention.members(unit).length)), handOverMs),
    downgradesOf: (holder) => new DowngradePace(view, holder),
    keepsFilesShared: (holder, directory, cause) => sharedFiles.keeps(holder, directory, cause),
  };
}
