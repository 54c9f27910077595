import { InvalidArgumentError } from 'commander';
import { textOf } from '../core/rules/rule.ts';
import { bucket as bucketRule } from '../core/rules/tiers.ts';
import type { Bucket } from '../gen/ringfs/v1/tiers.ts';
import { usageError } from './cli-error.ts';

export interface BucketFlags {
  readonly endpoint?: string;
  readonly region?: string;
  readonly profile?: string;
}

const REGION_DEFAULT = 'us-east-1';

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

/** Throws CliError. */
export function bucketOf(
  url: string,
  { endpoint = '', region = REGION_DEFAULT, profile = '' }: BucketFlags,
): Bucket {
  const [, name, prefix = ''] = /^s3:\/\/([^/]+)(?:\/(.*?))?\/*$/i.exec(url) ?? [];
  if (name === undefined) throw usageError(`${url} names no bucket`, 'write it as s3://BUCKET/PREFIX');
  const bucket = { name, prefix, endpoint, region, profile };
  const wrong = bucketRule(bucket);
  if (wrong !== undefined) throw usageError(`the ${textOf(wrong)}`);
  return bucket;
}
