import { parseObjectName } from '../../../core/tiers/names.ts';
import { fragmentsOn } from '../../../core/tiers/tier.ts';
import { FragmentScrubPosition } from '../../../gen/ringfs/v1/block.ts';
import { StoredPosition } from '../../../ports/long-job.ts';
import { SCRUB_PERIOD_MS } from '../limits.ts';
import { scrubTurn } from '../scrub.ts';
import { type Round, TierChore } from './tier-chore.ts';

/** Compares the fragments of this node with their checksums. A pass goes on after a restart. */
export class FragmentScrub extends TierChore {
  readonly name = 'the scrub of fragments';

  occasion(): string | undefined {
    return fragmentsOn(this.parts.view.row, this.parts.nodeId).fragments > 0 ? '' : undefined;
  }

  protected override intervalMs(): number {
    return this.parts.options.scrub.intervalMs ?? SCRUB_PERIOD_MS;
  }

  async run(round: Round): Promise<void> {
    const { files, fragments, local, scrubPace, timers, logger, signal } = this.parts;
    const stored = new StoredPosition(
      { positions: local.store, timers, logger },
      'fragments',
      FragmentScrubPosition,
    );
    // The fragments need no store, so their scrub also runs while it is closed.
    const position = await stored.load().catch(() => undefined);
    for await (const name of files.list('', position?.after)) {
      if (parseObjectName(name, '') === undefined) continue;
      await round.each([name], async () => scrubTurn(scrubPace, await fragments.scrub(name), signal));
      await stored.saveIfDue({ after: name });
    }
    await stored.save({});
  }
}
