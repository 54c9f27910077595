import { FsError } from '../../../base/errno.ts';

/** The rights of the client do not allow the request. The audit log names it. */
export class AccessError extends FsError {}

/** The leader does not know the key of the client. */
export class RevokedError extends AccessError {}
