import { damagedPaths, isUnfinished, NO_MIRROR } from '../../core/namespace/mirror/row.ts';
import type { MirrorStatus } from '../../gen/ringfs/v1/admin.ts';
import { type MirrorPeer, MirrorRole } from '../../gen/ringfs/v1/mirror.ts';
import { numbered } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import { about, type Finding, failure, warning } from './finding.ts';

/** A mirror is late if its lag is this much more than two of its periods. */
const LATE_SECONDS = 60;

const ROLES = {
  [MirrorRole.UNSPECIFIED]: 'writable',
  [MirrorRole.FROZEN]: 'frozen',
  [MirrorRole.STANDBY]: 'standby',
  [MirrorRole.PROMOTING]: 'promoting',
} as const;

export interface PeerReport {
  readonly name: string;
  readonly identity: string;
  /** The age of the last moment that both have. Null before the first one. */
  readonly lagSeconds: number | null;
  readonly late: boolean;
  /** A former standby that takes writes of its own. */
  readonly promoted: boolean;
}

/** The part of a cluster in a mirror, as `ringfs status`, the page and the metrics show it. */
export interface MirrorReport {
  readonly role: (typeof ROLES)[MirrorRole];
  /** Null unless the cluster is a standby. */
  readonly source: PeerReport | null;
  /** A delta has begun, and has not ended. */
  readonly inDelta: boolean;
  readonly standbys: readonly PeerReport[];
  /** Files of a standby that its source could not read. Absent if there are none. */
  readonly damaged?: readonly string[];
}

export function mirrorReport({ row = NO_MIRROR, nowMs }: MirrorStatus): MirrorReport {
  const reportOf = ({ name, identity, timeMs, everySeconds, promoted }: MirrorPeer): PeerReport => {
    const lagSeconds = timeMs === 0 ? null : Math.max(0, Math.round((nowMs - timeMs) / 1000));
    const late = lagSeconds === null || lagSeconds > LATE_SECONDS + 2 * everySeconds;
    return { name, identity, lagSeconds, late, promoted };
  };
  return {
    role: ROLES[row.role],
    source: row.shown > 0 && row.source !== undefined ? reportOf(row.source) : null,
    inDelta: isUnfinished(row),
    standbys: row.standbys.map(reportOf),
    ...(row.shown > 0 && row.damaged && { damaged: damagedPaths(row).map((path) => `${Buffer.from(path)}`) }),
  };
}

function lagText({ lagSeconds: seconds }: PeerReport): string {
  if (seconds === null) return 'without a whole moment yet';
  if (seconds < 120) return `${seconds} s behind`;
  return seconds < 7_200
    ? `${Math.floor(seconds / 60)} minutes behind`
    : `${Math.floor(seconds / 3_600)} hours behind`;
}

export function mirrorLines({ source, inDelta, standbys }: MirrorReport): string[] {
  const lines = standbys
    .filter(({ promoted }) => !promoted)
    .map((peer) => `mirror: the standby ${peer.name} is ${lagText(peer)}`);
  if (source === null) return lines;
  const delta = inDelta ? '; a delta is under way' : '';
  return [`mirror: a read-only standby of ${source.name}, ${lagText(source)}${delta}`, ...lines];
}

const DAMAGED_NAMED_MAX = 10;

export function damageFinding(paths: readonly string[]): Finding {
  const names = [...paths.slice(0, DAMAGED_NAMED_MAX), ...(paths.length > DAMAGED_NAMED_MAX ? ['...'] : [])];
  return failure(
    `${numbered(paths.length, 'file')} cannot be read at the source, nor on the standby: ${printable(names.join(', '))}`,
    'run ringfs fsck at the source, and restore or remove what it names',
  );
}

const CHECK = 'see that ringfs mirror runs, and reaches both sites';

export function mirrorRisks({ role, source, standbys, damaged = [] }: MirrorReport): Finding[] {
  const risks = standbys.flatMap((peer) => {
    if (peer.promoted && role === 'writable') {
      const what = `the standby ${peer.name} was promoted, so both clusters take writes`;
      return failure(what, 'stop the writes here: ringfs mirror freeze');
    }
    const advice = `${CHECK}; if the standby is gone: ringfs mirror forget ${peer.name}`;
    return peer.late && !peer.promoted
      ? about(`standby ${peer.name}`, warning(`the standby ${peer.name} is ${lagText(peer)}`, advice))
      : [];
  });
  if (damaged.length > 0) risks.push(about('source', damageFinding(damaged)));
  if (role === 'frozen') {
    risks.push(
      warning(
        'the cluster is frozen, and takes no writes',
        'go on with ringfs mirror switch or rejoin, or end that: ringfs mirror promote',
      ),
    );
  } else if (role === 'promoting') {
    risks.push(warning('a promotion has not ended', 'run again: ringfs mirror promote'));
  } else if (source?.late === true) {
    risks.push(about('standby', warning(`this standby is ${lagText(source)}`, CHECK)));
  }
  return risks;
}
