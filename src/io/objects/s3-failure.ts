/** What the AWS SDK adds to an error. */
export interface S3Failure extends Error {
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly Code?: string;
}

const WRONG_KEY = new Set(['InvalidAccessKeyId', 'SignatureDoesNotMatch', 'ExpiredToken', 'InvalidToken']);
const WRONG_REGION = new Set([
  'PermanentRedirect',
  'AuthorizationHeaderMalformed',
  'IllegalLocationConstraintException',
]);
/** A store may send any text. */
const QUOTED_LENGTH_MAX = 200;

/** The reason for people, with what to do. */
export function reasonOf(error: S3Failure, profile: string): string {
  const status = error.$metadata?.httpStatusCode;
  const said = `${error.Code ?? error.code ?? error.name}: ${error.message}`
    .split('\n')[0]!
    .slice(0, QUOTED_LENGTH_MAX);
  if (error.name === 'CredentialsProviderError') {
    const variables = profile === '' ? 'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or ' : '';
    return `there is no key: ${variables}write the profile ${profile || 'default'} into ~/.aws/credentials`;
  }
  if (WRONG_KEY.has(error.name)) return `the store refuses the key (${said})`;
  if (WRONG_REGION.has(error.name)) return `the bucket is in another region (${said})`;
  if (error.name === 'NoSuchBucket') return 'the bucket does not exist';
  if (error.name === 'RequestTimeTooSkewed') {
    return 'the clock of this machine differs too much from that of the store';
  }
  if (status === 401 || status === 403) return `the key is wrong, or lacks a right (${said})`;
  if (status === 429 || error.name === 'SlowDown') return `the store throttles requests (${said})`;
  if (status === undefined) return `the store does not answer (${said})`;
  if (error.Code === undefined) {
    return `the endpoint answers with status ${status}, and not as an S3 store does`;
  }
  return `the store answers with status ${status} (${said})`;
}
