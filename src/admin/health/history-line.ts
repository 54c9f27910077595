import { type Instant, utcText } from '../../base/instant.ts';
import type { HistoryStatus } from '../../gen/ringfs/v1/meta.ts';
import { formatBytes } from '../../text/output.ts';

/** Rounded up, so that the time can be used as it is shown. */
const fromText = ({ sec }: Instant): string => utcText({ sec: sec + 1 });

/** What history holds, in one line. */
export function historyLine({ oldest, retentions, heldBytes, rowBytes }: HistoryStatus): string {
  if (!retentions.some(({ keepSeconds }) => keepSeconds > 0)) {
    return 'no history is kept; to keep a day, run: ringfs retention set / 1d';
  }
  const span = oldest === undefined ? 'history has no moment' : `history goes back to ${fromText(oldest)}`;
  return `${span}; the past takes ${formatBytes(heldBytes)} of blocks, before copies, and about ${formatBytes(rowBytes)} of metadata`;
}
