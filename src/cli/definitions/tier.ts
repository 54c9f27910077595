import { type Command, InvalidArgumentError, Option } from 'commander';
import { DAY } from '../../base/duration.ts';
import type { Code } from '../../gen/ringfs/v1/tiers.ts';
import { parseEndpoint } from '../../text/bucket-url.ts';
import { duration, parseServerId } from '../../text/values.ts';
import { askingLeader, type Flags, lazily, sharedOptions } from './common.ts';

const TIER_HELP = `
A tier replaces the copies of old blocks: by one object in a bucket, or by fragments of an erasure
code. Mounts notice nothing. Each block node needs the key of a bucket, in AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY or in ~/.aws/credentials. No other process needs it.
Examples:
  ringfs tier add cold s3://bucket/prefix --after 7d
  ringfs tier add home s3://bucket/prefix --endpoint https://minio.example:9000 --write-through
  ringfs tier add cold --code 8+3 --after 24h
  ringfs tier drain cold && ringfs tier remove cold`;

const parseAge = duration(0, 3_650 * DAY);

function parseCode(text: string): Code {
  const [, data, parity] = /^(\d{1,3})\+(\d{1,3})$/.exec(text) ?? [];
  if (parity === undefined) throw new InvalidArgumentError('Write data+parity, such as 8+3.');
  return { data: Number(data), parity: Number(parity) };
}

/** The options that say where a bucket is. */
export const ofBucket = sharedOptions((command) =>
  command
    .option(
      '--endpoint <url>',
      'of an S3-compatible store (default: AWS_ENDPOINT_URL, the profile, or Amazon S3)',
      parseEndpoint,
    )
    .option('--region <name>', 'of the bucket (default: AWS_REGION, the profile, or us-east-1)')
    .option('--profile <name>', 'take the key and the settings from this profile of ~/.aws'),
);

export function addTier(root: Command) {
  const tier = root
    .command('tier')
    .description(
      'a bucket or an erasure code for old blocks: add, list, set, drain, resume, remove, take-over',
    )
    .addHelpText('after', TIER_HELP);
  const add = (name: string, timeoutHelp = 'give up when no server answers for this time') =>
    askingLeader(tier.command(name), timeoutHelp);
  const named = (name: string, timeoutHelp?: string) =>
    add(name, timeoutHelp).argument('<name>', 'tier', parseServerId);
  const adding = ofBucket(named('add').argument('[bucket]', 's3://BUCKET/PREFIX; the prefix must be empty'))
    .description('add a tier; each block node tries a bucket first')
    .addOption(
      new Option(
        '--code <k+m>',
        'in place of a bucket: k fragments of data and m of parity; any m nodes may fail',
      )
        .argParser(parseCode)
        .conflicts(['endpoint', 'region', 'profile', 'writeThrough']),
    )
    .option('--after <time>', 'age at which a block goes there, such as 7d; or 0', parseAge)
    .addOption(
      new Option(
        '--write-through',
        'write each block to the bucket at once; the ring is only a cache',
      ).conflicts('after'),
    );
  adding.action(lazily(() => import('../commands/tier.ts'), 'runAdd'));
  add('list')
    .description('show the tiers, and what they hold')
    .action(lazily(() => import('../commands/tier.ts'), 'runList'));
  const set = named('set')
    .description('change the age at which blocks go to a tier, or the address of its store')
    .option('--after <time>', 'such as 7d; or 0', parseAge)
    .option(
      '--endpoint <url>',
      'the new address of the store, which has all objects; empty for Amazon S3',
      (text) => text && parseEndpoint(text),
    )
    .option('--region <name>', 'the new region')
    .option('--profile <name>', 'the new profile of ~/.aws/credentials; empty for none')
    .option('--force', 'without letting the block nodes try the new address');
  set.action(lazily(() => import('../commands/tier.ts'), 'runSet'));
  const drain = named('drain', 'give up when no block has moved for this time; the nodes go on')
    .description('take all blocks out of a tier: into a tier that is added meanwhile, or else the ring')
    .option('--no-wait', 'return at once')
    .option('--force', 'even if the ring has no room for them')
    .option('--dry-run', 'only say what would move');
  drain.action(lazily(() => import('../commands/tier.ts'), 'runDrain'));
  named('resume')
    .description('end a drain; the tier takes blocks again')
    .action(lazily(() => import('../commands/tier.ts'), 'runResume'));
  const remove = named('remove')
    .description('remove a drained tier')
    .option('--lose-data', 'give up what a draining tier still has, because it is gone for good')
    .option('--dry-run', 'only say what would be removed or given up');
  remove.action(lazily(() => import('../commands/tier.ts'), 'runRemove'));
  named('take-over')
    .description('let a restored or moved cluster write and delete in its bucket; the former owner loses it')
    .option('--dry-run', 'only name the present owner')
    .action(lazily(() => import('../commands/tier.ts'), 'runTakeOver'));
  return { adding, set, drain, remove };
}

export type AddFlags = Flags<typeof addTier, 'adding'>;
export type SetFlags = Flags<typeof addTier, 'set'>;
export type DrainFlags = Flags<typeof addTier, 'drain'>;
export type RemoveFlags = Flags<typeof addTier, 'remove'>;
