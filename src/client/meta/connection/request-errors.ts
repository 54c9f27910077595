import { ERRNO, errnoName, FsError } from '../../../base/errno.ts';
import type { RequestError } from '../../../gen/ringfs/v1/meta.ts';

/** Whether a server has refused a request because its release lacks it. */
export const isUnknownRequest = ({ errno, message }: RequestError): boolean =>
  errno === ERRNO.EINVAL && /^(EINVAL: )?unknown request/.test(message);

export const unknownRequestError = (): FsError =>
  new FsError('EOPNOTSUPP', 'the leader is of a release without this feature; upgrade the servers');

/** The error that a server has sent. Its message may begin with the name of the errno. */
export function errorOfReply(reply: RequestError): FsError {
  const code = errnoName(reply.errno);
  const { message } = reply;
  const reason = message.startsWith(`${code}: `) ? message.slice(code.length + 2) : message;
  return isUnknownRequest(reply) ? unknownRequestError() : new FsError(code, reason);
}
