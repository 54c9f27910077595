import { type ErrnoName, FsError } from '../base/errno.ts';
import { type StatusName, UnreadableRequest } from '../io/grpc/local-server.ts';
import { KeyError, NoServersError } from '../library/index.ts';
import { CliError } from '../text/cli-error.ts';

/** Kubernetes and Docker show only the message, so it has the problem and the remedy. */
export class VolumeError extends Error {
  override readonly name = 'VolumeError';
  /** The status of CSI. It tells a sidecar whether the call may have taken effect. */
  readonly code: StatusName;

  constructor(code: StatusName, problem: string, advice?: string) {
    super(advice === undefined ? problem : `${problem}; ${advice}`);
    this.code = code;
  }
}

export const invalid = (problem: string, advice?: string): VolumeError =>
  new VolumeError('INVALID_ARGUMENT', problem, advice);

export const nameTaken = (problem: string): VolumeError =>
  new VolumeError('ALREADY_EXISTS', problem, 'choose another name');

export const CHECK_SERVERS = 'check that the RingFS servers run, and that this machine reaches their ports';
const CHECK_KEY = "put the key of this RingFS cluster into the driver's Secret or key file";

const BY_ERRNO: Partial<Record<ErrnoName, readonly [StatusName, string]>> = {
  EACCES: ['PERMISSION_DENIED', 'sizes and snapshots need the key of the cluster, not that of a client'],
  EDQUOT: ['RESOURCE_EXHAUSTED', 'ask for a larger volume, or raise the limit that ringfs quota list shows'],
  ENOSPC: ['RESOURCE_EXHAUSTED', 'add block nodes, or free deleted volumes with: ringfs volume discard'],
  ENOTDIR: ['FAILED_PRECONDITION', 'choose a directory as the root of the volumes'],
  EOPNOTSUPP: ['FAILED_PRECONDITION', 'raise the level of the cluster with: ringfs cluster upgrade'],
  EROFS: ['FAILED_PRECONDITION', 'use a key and a cluster that allow changes'],
  ETIMEDOUT: ['UNAVAILABLE', CHECK_SERVERS],
};

/** An unknown failure is UNAVAILABLE, because its call may have taken effect. */
export function asVolumeError(thrown: unknown): VolumeError {
  if (thrown instanceof VolumeError) return thrown;
  if (thrown instanceof UnreadableRequest) {
    // The generated decoders refuse numbers from 2^53 on, and only sizes can be so large.
    if (!thrown.message.includes('MAX_SAFE_INTEGER')) return invalid(thrown.message);
    return new VolumeError('OUT_OF_RANGE', 'the size is too large', 'ask for less than 8Pi');
  }
  if (thrown instanceof CliError) return invalid(thrown.message, thrown.hint);
  if (thrown instanceof KeyError || (thrown instanceof NoServersError && thrown.refused)) {
    return new VolumeError('UNAUTHENTICATED', thrown.message, CHECK_KEY);
  }
  if (thrown instanceof NoServersError) return new VolumeError('UNAVAILABLE', thrown.message, CHECK_SERVERS);
  const known = thrown instanceof FsError ? BY_ERRNO[thrown.code] : undefined;
  const [code, advice] = known ?? ['UNAVAILABLE', 'if this repeats, see: ringfs status'];
  return new VolumeError(code, thrown instanceof Error ? thrown.message : String(thrown), advice);
}
