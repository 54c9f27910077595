import type { LifecycleRule } from '@aws-sdk/client-s3';
import { statusOf } from './s3-failure.ts';

/** The storage classes whose objects can be read at once. */
export const READABLE_CLASSES: readonly string[] = [
  'STANDARD',
  'STANDARD_IA',
  'ONEZONE_IA',
  'INTELLIGENT_TIERING',
  'GLACIER_IR',
];

export interface BucketSettings {
  readonly endpoint: string;
  /** Empty, or with a slash at its end. */
  readonly prefix: string;
  readonly versioning: PromiseSettledResult<{ readonly Status?: string | undefined }>;
  readonly lifecycle: PromiseSettledResult<{ readonly Rules?: LifecycleRule[] | undefined }>;
}

function endangers(
  prefix: string,
  { Status, Filter, Prefix, Expiration, Transitions = [] }: LifecycleRule,
): boolean {
  // A rule of another shape than that of S3 may do anything.
  if (Status === undefined) return true;
  const scope = Filter?.And?.Prefix ?? Filter?.Prefix ?? Prefix ?? '';
  // RingFS gives its objects no tags.
  const needsTag = (Filter?.Tag ?? Filter?.And?.Tags?.[0])?.Key !== undefined;
  if (Status !== 'Enabled' || needsTag || !(scope.startsWith(prefix) || prefix.startsWith(scope))) {
    return false;
  }
  return (
    (Expiration?.Days ?? Expiration?.Date) !== undefined ||
    Transitions.some(({ StorageClass = '' }) => !READABLE_CLASSES.includes(StorageClass))
  );
}

/** Any other failure means that the bucket has no such setting. */
const isDenied = (result: PromiseSettledResult<unknown>): boolean =>
  result.status === 'rejected' && statusOf(result.reason) === 403;

/** The settings of a bucket that keep or delete objects below the prefix, for people. */
export function warningsOf({ endpoint, prefix, versioning, lifecycle }: BucketSettings): string[] {
  const versions = versioning.status === 'fulfilled' ? versioning.value.Status : undefined;
  const rules = lifecycle.status === 'fulfilled' ? (lifecycle.value.Rules ?? []) : [];
  return [
    versions === 'Enabled' && 'the bucket keeps versions, so deleted data stays in it',
    versions === 'Suspended' && 'the bucket has kept versions, so deleted data of that time stays in it',
    isDenied(versioning) &&
      'the key lacks s3:GetBucketVersioning, so it is unknown whether deleted data stays',
    rules.some((rule) => endangers(prefix, rule)) &&
      'the bucket has lifecycle rules; one that deletes or archives these objects loses their content',
    isDenied(lifecycle) &&
      'the key lacks s3:GetLifecycleConfiguration, so it is unknown whether objects expire',
    /\/\/storage\.googleapis\.com\b/.test(endpoint) &&
      'Google Cloud Storage keeps deleted data for 7 days, unless soft delete is turned off',
  ].filter((warning) => warning !== false);
}
