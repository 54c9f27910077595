import { readTiers } from '../../../core/namespace/tiers/read.ts';
import { tierRefusal } from '../../../core/namespace/tiers/tiers.ts';
import { absentHolders, candidatesOf, codeRefusal } from '../../../core/tiers/members.ts';
import { activeTier, isActive } from '../../../core/tiers/tier.ts';
import type { TierStatus } from '../../../gen/ringfs/v1/admin.ts';
import type { Tier, TiersReply, TiersRequest } from '../../../gen/ringfs/v1/tiers.ts';
import type { BlockNodeRegistry } from '../leader/block-nodes/block-node-registry.ts';
import { proposeCommand } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';

export interface ManageTiersComponents {
  readonly replica: Replica;
  readonly registry: BlockNodeRegistry;
}

/** Makes a change if there is one, and lists the tiers. Throws what Replica.propose throws. */
export async function manageTiers(
  c: ManageTiersComponents,
  { change, dryRun }: TiersRequest,
): Promise<TiersReply> {
  const { replica } = c;
  await replica.readBarrier();
  let refused = change?.$case === 'set' ? await refusalOf(c, change.value) : undefined;
  if (change !== undefined && refused === undefined && !dryRun) {
    const { outcome } = await proposeCommand(
      replica,
      change.$case === 'set'
        ? { $case: 'setTier', value: change.value }
        : { $case: 'removeTier', value: change.value },
    );
    if (outcome.result.body?.$case === 'rejected') refused = outcome.result.body.value.detail;
    await replica.readBarrier();
  }
  return { tiers: (await readTiers(replica.state)).tiers, refused: refused ?? '' };
}

async function refusalOf(
  { replica, registry }: ManageTiersComponents,
  tier: Tier,
): Promise<string | undefined> {
  const row = await readTiers(replica.state);
  const refusal = tierRefusal(row, tier);
  if (refusal !== undefined || tier.code === undefined || !isActive(tier)) return refusal;
  return activeTier(row) === undefined
    ? codeRefusal(tier.code, candidatesOf(await registry.states()))
    : undefined;
}

export async function tierStatuses({ replica, registry }: ManageTiersComponents): Promise<TierStatus[]> {
  const { tiers } = await readTiers(replica.state);
  const nodes = tiers.length === 0 ? [] : await registry.states();
  return tiers.map((tier) => ({
    tier,
    absent: absentHolders(tier, nodes),
    refusal: (isActive(tier) ? tier.code && codeRefusal(tier.code, candidatesOf(nodes)) : undefined) ?? '',
  }));
}
