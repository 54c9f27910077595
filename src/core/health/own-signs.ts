import { type DiskHealth, DiskState, DiskUse } from '../../gen/ringfs/v1/health.ts';
import { type HealthPolicy, ruleOf } from './policy.ts';
import type { RecentPeaks } from './recent-peaks.ts';
import { standsOut, typicalWithout } from './slow.ts';
import { type IsFault, msText, type Observation, type Sign } from './types.ts';

/** Signs in what the servers say of themselves. */

/** Longer than the few writes of which a disk reports the median. So one stall is no fault. */
const SLOW_DISK_CONFIRM_MS = 6_000;
/** Longer than the time over which the lag is averaged, for the same reason. */
const SLOW_PROCESS_CONFIRM_MS = 8_000;

/** Servers report each second. One that is later may be waiting for its disk. */
const REPORT_DUE_MS = 1_250;
/** No watch calls a disk hung before this time. */
const HUNG_MS_MIN = 5_000;

interface Disk {
  readonly server: string;
  readonly health: DiskHealth;
  readonly lagMs: number;
  /** What other disks are compared with. */
  readonly peakMs: number;
}

/** A disk can hang for the writes of a store, and still take the small ones of its watch. */
const waitOf = ({ state, waitingMs }: DiskHealth): number =>
  state === DiskState.HUNG ? Math.max(waitingMs, HUNG_MS_MIN) : waitingMs;
const hasFailed = ({ health }: Disk): boolean => health.state === DiskState.FAILED;

function disksOf({ reports, nowMs }: Observation, use: DiskUse, peaks: RecentPeaks): Disk[] {
  return [...reports].flatMap(([server, { health: report, ageMs }]) => {
    const health = report.disks.find((disk) => disk.use === use);
    if (health === undefined) return [];
    const slowestMs = Math.max(health.delayMs, waitOf(health), ageMs - REPORT_DUE_MS);
    return [
      { server, health, lagMs: report.lagMs, peakMs: peaks.note(`${server} ${use}`, slowestMs, nowMs) },
    ];
  });
}

export function diskSigns(
  seen: Observation,
  policy: HealthPolicy,
  isFault: IsFault,
  peaks: RecentPeaks,
): Sign[] {
  return [DiskUse.METADATA, DiskUse.BLOCKS].flatMap((use) => {
    const disks = disksOf(seen, use, peaks);
    const typical = typicalWithout(disks.filter((disk) => !hasFailed(disk)).map(({ peakMs }) => peakMs));
    return disks.flatMap((disk) => {
      // A disk that keeps stalling must not look sound once its server has handed over.
      const isKnown = isFault({ server: disk.server, part: 'disk', kind: 'hung', disk: use });
      const hungMs = disk.server === seen.leader || isKnown ? policy.leaderHungMs : policy.followerHungMs;
      return diskSign(disk, typical(disk.peakMs), hungMs, policy, isFault) ?? [];
    });
  });
}

function diskSign(
  disk: Disk,
  typicalMs: number | undefined,
  metadataHungMs: number,
  policy: HealthPolicy,
  isFault: IsFault,
): Sign | undefined {
  const { use, path, state, error, delayMs } = disk.health;
  const waitingMs = waitOf(disk.health);
  const isMetadata = use === DiskUse.METADATA;
  const base = { server: disk.server, part: 'disk', disk: use, barsLead: isMetadata, confirmMs: 0 } as const;
  const at = path === '' ? '' : `${path}: `;
  if (hasFailed(disk)) return { ...base, kind: 'failed', detail: `${at}${error}` };
  const exceeds = (kind: Sign['kind'], ms: number, floorMs: number): boolean => {
    const rule = ruleOf(policy, Math.max(floorMs, policy.lagRatio * disk.lagMs));
    return standsOut(ms, typicalMs, isFault({ ...base, kind }), rule);
  };
  const others = `the other disks take ${msText(typicalMs ?? 0)}`;
  const stands = state === DiskState.HUNG || (isMetadata && waitingMs >= metadataHungMs);
  if (stands && exceeds('hung', waitingMs, 0)) {
    return {
      ...base,
      kind: 'hung',
      detail: `${at}a write has waited for ${msText(waitingMs)}, and ${others}`,
    };
  }
  if (!exceeds('slow', delayMs, policy.slowDiskMs)) return undefined;
  const detail = `${at}a synced write takes ${msText(delayMs)}, and ${others}`;
  return { ...base, kind: 'slow', detail, confirmMs: SLOW_DISK_CONFIRM_MS };
}

/**
 * The leader is left out: it does more work than the others, and that work would follow the lead.
 */
export function processSigns(seen: Observation, policy: HealthPolicy, isFault: IsFault): Sign[] {
  const typical = typicalWithout([...seen.reports.values()].map(({ health }) => health.lagMs));
  return [...seen.reports].flatMap(([server, { health }]) => {
    const subject = { server, part: 'process', kind: 'slow' } as const;
    const [lagMs, typicalMs] = [health.lagMs, typical(health.lagMs)];
    const rule = ruleOf(policy, policy.slowProcessMs);
    if (server === seen.leader || !standsOut(lagMs, typicalMs, isFault(subject), rule)) return [];
    const detail = `its event loop is ${msText(lagMs)} late, and those of the others ${msText(typicalMs ?? 0)}`;
    return [{ ...subject, detail, confirmMs: SLOW_PROCESS_CONFIRM_MS, barsLead: false }];
  });
}
