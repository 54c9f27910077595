import { InvalidArgumentError } from 'commander';
import { textOf } from '../core/rules/rule.ts';
import { bucket as bucketRule } from '../core/rules/tiers.ts';
import type { Bucket } from '../gen/ringfs/v1/tiers.ts';
import { readAwsProfile } from '../io/objects/aws-profile.ts';
import { usageError } from './cli-error.ts';

export interface BucketFlags {
  readonly endpoint?: string;
  readonly region?: string;
  readonly profile?: string;
}

const REGION_DEFAULT = 'us-east-1';

/** Any URL counts, so that one of another kind gets an error and is not taken for a path. */
export const isBucketUrl = (place: string): boolean => /^[a-z0-9]+:\/\//i.test(place);

export function parseEndpoint(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || !['http:', 'https:'].includes(url.protocol) || url.search + url.hash !== '') {
    throw new InvalidArgumentError('Write a URL, such as https://minio.example:9000.');
  }
  if (url.username + url.password !== '') {
    throw new InvalidArgumentError('Write it without a user or a password.');
  }
  return url.href.replace(/\/+$/, '');
}

function configuredEndpoint(text: string | undefined): string {
  try {
    return text === undefined ? '' : parseEndpoint(text);
  } catch (error) {
    throw usageError('AWS_ENDPOINT_URL, or endpoint_url of the profile, is wrong', (error as Error).message);
  }
}

/** The settings of the AWS tools fill in what the flags leave open. Throws CliError. */
export function bucketOf(url: string, flags: BucketFlags): Bucket {
  const [, name, prefix = ''] = /^s3:\/\/([^/]+)(?:\/(.*?))?\/*$/i.exec(url) ?? [];
  if (name === undefined) throw usageError(`${url} names no bucket`, 'write it as s3://BUCKET/PREFIX');
  if (name.endsWith('--x-s3')) {
    throw usageError(
      `${name} is a directory bucket, which RingFS cannot use`,
      'name a general purpose bucket',
    );
  }
  const { profile = '' } = flags;
  const configured = readAwsProfile(profile);
  const endpoint = flags.endpoint ?? configuredEndpoint(configured.endpoint);
  const region = flags.region ?? configured.region ?? REGION_DEFAULT;
  const bucket = { name, prefix, endpoint, region, profile };
  const wrong = bucketRule(bucket);
  if (wrong !== undefined) throw usageError(`the ${textOf(wrong)}`);
  return bucket;
}
