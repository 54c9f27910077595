import { isDeepStrictEqual } from 'node:util';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { type TierReport, takesText } from '../../admin/health/tier-report.ts';
import { NodeClient } from '../../admin/node-client.ts';
import { type NodeAnswers, TierClient } from '../../admin/tier-client.ts';
import { availableBytes, takesBlocks } from '../../core/namespace/block-nodes.ts';
import { bucketUrl } from '../../core/tiers/names.ts';
import { activeTier, isActive } from '../../core/tiers/tier.ts';
import { type Bucket, type Tier, TierMode } from '../../gen/ringfs/v1/tiers.ts';
import { bucketOf } from '../../text/bucket-url.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { formatBytes, numbered, report, table } from '../../text/output.ts';
import { ProgressBar } from '../../text/progress-bar.ts';
import { printable, warn } from '../../text/terminal-text.ts';
import type { AddFlags, DrainFlags, RemoveFlags, SetFlags } from '../definitions/tier.ts';

/** Runs `work`, and prints the tiers with the line that it returns. */
async function withTiers(
  flags: ClusterFlags,
  work: (client: TierClient) => Promise<string | undefined>,
): Promise<void> {
  using client = await TierClient.open(clientOf(flags));
  const line = await work(client);
  const tiers = await client.reports();
  const lines = [...(tiers.length > 0 ? tableOf(tiers) : []), ...(line === undefined ? [] : [line])];
  const json = { tiers, ...(flags.dryRun === true && { dryRun: true, plan: line }) };
  report(flags, json, lines.length > 0 ? lines : 'there are no tiers');
}

const tableOf = (tiers: readonly TierReport[]): string[] =>
  table(
    ['tier', 'place', 'state', 'blocks', 'content', 'stored', 'to delete', 'may fail'],
    tiers.map((tier) => [
      tier.name,
      tier.endpoint === null ? tier.place : `${tier.place} at ${tier.endpoint}`,
      takesText(tier),
      tier.blocks,
      formatBytes(tier.contentBytes),
      formatBytes(tier.storedBytes),
      tier.deletingBlocks,
      tier.margin === null ? '-' : numbered(Math.max(0, tier.margin), 'node'),
    ]),
  );

export const runList = (flags: ClusterFlags): Promise<void> => withTiers(flags, async () => undefined);

export async function runAdd(name: string, url: string | undefined, flags: AddFlags): Promise<void> {
  const { code, after, writeThrough = false } = flags;
  if ((url === undefined) === (code === undefined)) {
    throw usageError('name a bucket, or --code, and only one of them');
  }
  if (after === undefined && !writeThrough) throw usageError('say when blocks go there, such as --after 7d');
  const bucket = url === undefined ? undefined : bucketOf(url, flags);
  const rest = { id: 0, mode: TierMode.UNSPECIFIED, modeSince: 0, use: undefined };
  const value: Tier = { ...rest, name, bucket, code, afterSeconds: after ?? 0, writeThrough };
  await withTiers(flags, async (client) => {
    await client.change({ $case: 'set', value }, true);
    if (bucket !== undefined) {
      warnOfProbe(await client.askNodes({ $case: 'probe', value: bucket }, 'no tier was added'));
    }
    await client.change({ $case: 'set', value });
    return `added the tier ${name}`;
  });
}

function warnOfProbe({ warnings, absent }: NodeAnswers): void {
  for (const warning of warnings) warn(warning);
  if (absent.length > 0) warn(`${absent.join(', ')} did not try the bucket; each block node needs its key`);
}

export async function runSet(name: string, flags: SetFlags): Promise<void> {
  const moves = (flags.endpoint ?? flags.region ?? flags.profile) !== undefined;
  if (!moves && flags.after === undefined) {
    throw usageError('name --after, --endpoint, --region or --profile');
  }
  await withTiers(flags, async (client) => {
    const tier = await client.named(name);
    const bucket = moves ? await triedAddress(client, tier, flags) : tier.bucket;
    const value = { ...tier, bucket, afterSeconds: flags.after ?? tier.afterSeconds };
    const now = (await client.change({ $case: 'set', value })).find(({ id }) => id === tier.id)?.bucket;
    if (!isDeepStrictEqual(now, bucket)) {
      throw new CliError(`at this cluster level, ${name} keeps its address`, 'run: ringfs cluster upgrade');
    }
    return undefined;
  });
}

function bucketOfTier({ name, bucket }: Tier): Bucket {
  if (bucket === undefined) throw new CliError(`${name} is a code, and has no bucket`);
  return bucket;
}

/** The bucket of the tier at the address of the flags, once each node has found it there. */
async function triedAddress(client: TierClient, tier: Tier, flags: SetFlags): Promise<Bucket> {
  const old = bucketOfTier(tier);
  const { endpoint = old.endpoint, region = old.region, profile = old.profile } = flags;
  const bucket = { ...old, endpoint, region, profile };
  await client.change({ $case: 'set', value: { ...tier, bucket } }, true);
  if (flags.force === true) return bucket;
  warnOfProbe(
    await client.askNodes(
      { $case: 'probeMove', value: bucket },
      'the tier is unchanged; --force skips this check',
    ),
  );
  return bucket;
}

export function runTakeOver(name: string, flags: ClusterFlags): Promise<void> {
  const dryRun = flags.dryRun === true;
  return withTiers(flags, async (client) => {
    const tier = await client.named(name);
    const url = bucketUrl(bucketOfTier(tier));
    const { formerOwner } = await client.askNodes(
      { $case: 'takeOver', value: { tier: tier.id, dryRun } },
      'see: ringfs status',
    );
    if (formerOwner === undefined) return `this cluster is the owner of ${url} already`;
    const from = `${url} over from ${printable(formerOwner)}`;
    return dryRun
      ? `would take ${from}; objects that only that cluster needs would then be deleted`
      : `took ${from}; objects that only that cluster needs will be deleted`;
  });
}

function amountOf({ use }: Tier): string {
  return `${numbered(use?.forms ?? 0, 'block')} (${formatBytes(use?.contentBytes ?? 0)})`;
}

export function runResume(name: string, flags: ClusterFlags): Promise<void> {
  return withTiers(flags, async (client) => {
    await client.change({
      $case: 'set',
      value: { ...(await client.named(name)), mode: TierMode.UNSPECIFIED },
    });
    return `${name} takes blocks again`;
  });
}

export function runDrain(name: string, flags: DrainFlags): Promise<void> {
  return withTiers(flags, async (client) => {
    const tier = await client.named(name);
    if (isActive(tier) && flags.force !== true) await checkRoom(client, tier);
    await client.change({ $case: 'set', value: { ...tier, mode: TierMode.DRAINING } }, flags.dryRun);
    if (flags.dryRun === true) return `would take ${amountOf(tier)} out of ${name}`;
    if (flags.wait === false) return `${name} is being drained; see its progress with: ringfs tier list`;
    await untilEmpty(client, name, flags);
    return `${name} is drained; remove it with: ringfs tier remove ${name}`;
  });
}

/** The fragments of a code go as their blocks come back. */
async function checkRoom(client: TierClient, { name, code, use }: Tier): Promise<void> {
  const { nodes, replicas } = await new NodeClient(client.cluster).list();
  const taking = nodes.flatMap((node) => (node.alive && takesBlocks(node) && node.info) || []);
  const copies = Math.min(replicas, taking.length);
  const stored = use?.storedBytes ?? 0;
  const needed =
    code === undefined ? stored * copies : (stored * copies * code.data) / (code.data + code.parity) - stored;
  const room = taking.reduce((sum, info) => sum + availableBytes(info), 0);
  if (needed <= room) return;
  throw new CliError(
    `the copies of the blocks in ${name} need ${formatBytes(needed)}, and the block nodes have ${formatBytes(room)} free`,
    'add block nodes; or use --force --no-wait, and add the next tier at once',
  );
}

async function untilEmpty(client: TierClient, name: string, { json }: ClusterFlags): Promise<void> {
  using bar = new ProgressBar({ quiet: json, lines: true });
  for (let [total, before] = [0, '']; ; ) {
    const tiers = await client.change(undefined);
    const tier = tiers.find((each) => each.name === name);
    if (tier === activeTier({ tiers: [...tiers] }) && tier !== undefined) {
      throw new CliError(`${name} is no longer draining`);
    }
    const { forms = 0, deadForms = 0, contentBytes = 0 } = tier?.use ?? {};
    if (forms + deadForms === 0) return;
    if (before !== `${forms} ${deadForms}`) client.cluster.progressed();
    [total, before] = [Math.max(total, forms), `${forms} ${deadForms}`];
    const left = `${name}: ${numbered(forms, 'block')} (${formatBytes(contentBytes)}) left, ${deadForms} to delete`;
    bar.show(total - forms, total, left);
    await client.cluster.pause(`${left}; the nodes go on in the background`);
  }
}

export function runRemove(name: string, flags: RemoveFlags): Promise<void> {
  return withTiers(flags, async (client) => {
    const tier = await client.named(name);
    const { forms = 0, deadForms = 0 } = tier.use ?? {};
    const givesUp = flags.loseData === true || tier.mode === TierMode.ABANDONED;
    if (isActive(tier) ? forms + deadForms > 0 : forms > 0 && !givesUp) {
      throw new CliError(
        `${name} has ${numbered(forms, 'block')}`,
        givesUp
          ? `it still takes blocks; end that first: ringfs tier drain ${name} --no-wait`
          : `take them out first: ringfs tier drain ${name}`,
      );
    }
    if (flags.dryRun === true) {
      return `would remove the tier ${name}${givesUp ? `, and give up ${amountOf(tier)}` : ''}`;
    }
    await client.change({
      $case: 'set',
      value: { ...tier, mode: givesUp ? TierMode.ABANDONED : TierMode.DRAINING },
    });
    await untilEmpty(client, name, flags);
    if (!givesUp) {
      await client.askNodes({ $case: 'sweep', value: true }, 'to leave its objects behind, use --lose-data');
    }
    await client.change({ $case: 'remove', value: { id: tier.id } });
    if (givesUp && forms > 0) {
      warn(`${numbered(forms, 'block was', 'blocks were')} given up; find damaged files with: ringfs fsck`);
    }
    return `removed the tier ${name}`;
  });
}
