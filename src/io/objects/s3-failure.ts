/** What the AWS SDK adds to an error. */
export interface S3Failure extends Error {
  readonly code?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> };
  readonly Code?: string;
  readonly Region?: string;
}

/** A setting of this machine keeps a request from being sent. The message is for people. */
export class SettingError extends Error {}

/** The body of an answer has broken off. The retries of the SDK end with the head. */
export class BrokenBodyError extends Error {}

/** A page of a listing has status 200, but may lack names. */
export class ListingError extends Error {}

const WRONG_KEY = new Set(['InvalidAccessKeyId', 'SignatureDoesNotMatch', 'ExpiredToken', 'InvalidToken']);
const WRONG_REGION = new Set([
  'PermanentRedirect',
  'TemporaryRedirect',
  'AuthorizationHeaderMalformed',
  'IllegalLocationConstraintException',
]);
const UNKNOWN_ISSUER = /SELF_SIGNED_CERT|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/;
const TRANSIENT_STATUSES = new Set([408, 429, 500, 502, 503, 504]);
const TRANSIENT_CODES = new Set(['RequestTimeout', 'ConditionalRequestConflict']);
/** A store may send any text. */
const QUOTED_LENGTH_MAX = 200;

export const statusOf = (error: unknown): number | undefined =>
  (error as S3Failure).$metadata?.httpStatusCode;

/** Whether the store itself asks for a later try. */
export const isBusy = (error: S3Failure): boolean =>
  TRANSIENT_STATUSES.has(statusOf(error) ?? 0) || TRANSIENT_CODES.has(error.name);

/** The region of the bucket, if the store has refused another one and names the right one. */
export function rightRegionOf(error: S3Failure): string | undefined {
  const region = error.$response?.headers?.['x-amz-bucket-region'] ?? error.Region;
  return WRONG_REGION.has(error.name) && /^[a-z0-9-]{1,63}$/i.test(region ?? '') ? region : undefined;
}

const quoted = (text: string): string => text.replace(/\s+/g, ' ').trim().slice(0, QUOTED_LENGTH_MAX);

/** The reason for people, with what to do. */
export function reasonOf(error: S3Failure): string {
  const status = statusOf(error);
  const said = quoted(`${error.Code ?? error.code ?? error.name}: ${error.message.split('\n')[0]}`);
  if (error instanceof SettingError) {
    return error.cause instanceof Error ? `${error.message} (${quoted(error.cause.message)})` : error.message;
  }
  if (error instanceof ListingError) return `the store gives an incomplete listing: ${error.message}`;
  if (UNKNOWN_ISSUER.test(error.code ?? '')) {
    return `the certificate of the store is not trusted; name its CA in AWS_CA_BUNDLE or NODE_EXTRA_CA_CERTS (${said})`;
  }
  if (WRONG_KEY.has(error.name)) return `the store refuses the key (${said})`;
  if (WRONG_REGION.has(error.name)) {
    return `the bucket is in another region; add --region ${rightRegionOf(error) ?? 'NAME'}, and check --endpoint (${said})`;
  }
  if (error.name === 'NoSuchBucket') return 'the bucket does not exist';
  if (error.name === 'RequestTimeTooSkewed') {
    return 'the clock of this machine differs too much from that of the store';
  }
  if (error.name === 'InvalidObjectState') {
    return 'an object is archived; restore it in the store, and remove the lifecycle rule that archives it';
  }
  if (/(cap|quota)[ _]?exceeded/i.test(said)) return `a cap or quota of the account is used up (${said})`;
  if (status === 401 || status === 403) {
    return `the key is wrong, or lacks a right (${said}); even reading needs s3:ListBucket`;
  }
  if (status === 429 || error.name === 'SlowDown') return `the store throttles requests (${said})`;
  if (status === undefined) return `the store does not answer (${said})`;
  if (error.Code === undefined) {
    return `the endpoint answers with status ${status}, and not as an S3 store does`;
  }
  return `the store answers with status ${status} (${said})`;
}
