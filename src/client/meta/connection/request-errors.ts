import { errnoName, FsError } from '../../../base/errno.ts';
import type { MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type { BodyOf } from '../../../ports/rpc.ts';

type Request = NonNullable<BodyOf<MetaRequest>>['$case'];

/** Requests that earlier releases lack, with the feature that each belongs to. */
const FEATURES: Partial<Record<Request, string>> = {
  listSnapshots: 'snapshots',
  changeSnapshots: 'snapshots',
  readVersions: 'history',
  holdTree: 'history',
  purgeOwn: 'purges by owners',
  pathSettings: 'settings of paths',
  readChanges: 'a list of changes',
  getUsage: 'counts of usage',
  listQuotas: 'quotas',
  listUsage: 'lists of usage',
  changeQuota: 'quotas',
  mirror: 'mirrors',
};

/** The text with which a server refuses a request that its release lacks. */
const UNKNOWN = 'unknown request';

/** The release of the leader lacks a feature. */
export class LeaderTooOld extends FsError {
  constructor(feature: string) {
    super('EOPNOTSUPP', `the leader is of a release without ${feature}; upgrade the servers`);
  }
}

export function unknownRequestError(request: Request): FsError {
  const feature = FEATURES[request];
  return feature === undefined ? new FsError('EINVAL', UNKNOWN) : new LeaderTooOld(feature);
}

/** The error that a server has sent. Its message may begin with the name of the errno. */
export function errorOfReply(request: Request, reply: { errno: number; message: string }): FsError {
  const code = errnoName(reply.errno);
  const { message } = reply;
  const reason = message.startsWith(`${code}: `) ? message.slice(code.length + 2) : message;
  return code === 'EINVAL' && reason.startsWith(UNKNOWN)
    ? unknownRequestError(request)
    : new FsError(code, reason);
}
