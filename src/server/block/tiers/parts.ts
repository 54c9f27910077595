import type { TierWork } from '../../../gen/ringfs/v1/tiers.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { LocalBlocks } from '../local-blocks.ts';
import type { RepairRate } from '../repair-rate.ts';
import type { CodedForms } from './coded-forms.ts';
import type { FormRows } from './form-rows.ts';
import type { Forms } from './forms.ts';
import type { RingCopies } from './ring-copies.ts';
import type { TierView } from './tier-view.ts';

/** What the chores of tiers share. */
export interface TierParts {
  readonly nodeId: string;
  readonly view: TierView;
  readonly rows: FormRows;
  readonly forms: Forms;
  readonly coded: CodedForms;
  readonly copies: RingCopies;
  readonly local: LocalBlocks;
  readonly rateLimiter: RepairRate;
  readonly counts: Pick<TierWork, 'converted' | 'convertedBytes' | 'rebuilt' | 'drained' | 'deleted'>;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}
