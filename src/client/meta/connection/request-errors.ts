import { errnoName, FsError } from '../../../base/errno.ts';

/** The text with which a server refuses a request that its release lacks. */
const UNKNOWN = 'unknown request';

export const unknownRequestError = (): FsError =>
  new FsError('EOPNOTSUPP', 'the leader is of a release without this feature; upgrade the servers');

/** The error that a server has sent. Its message may begin with the name of the errno. */
export function errorOfReply(reply: { errno: number; message: string }): FsError {
  const code = errnoName(reply.errno);
  const { message } = reply;
  const reason = message.startsWith(`${code}: `) ? message.slice(code.length + 2) : message;
  return code === 'EINVAL' && reason.startsWith(UNKNOWN) ? unknownRequestError() : new FsError(code, reason);
}
