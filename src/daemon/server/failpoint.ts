import { FAILPOINTS, type Failpoint, type FailpointName } from '../../server/meta/raft/failpoint.ts';
import { usageError } from '../../text/cli-error.ts';

/**
 * For tests only: with RINGFS_FAILPOINT=NAME[:COUNT[:ROLE]], a server kills itself at a named point
 * of its code.
 */
export interface FailpointSpec {
  readonly name: FailpointName;
  /** The server dies at this pass, counted from 1. */
  readonly count: number;
  /** Count only passes in this role. */
  readonly role: 'leader' | 'follower' | undefined;
}

export const FAILPOINT_VARIABLE = 'RINGFS_FAILPOINT';

/**
 * Undefined if `text` is. Throws CliError for anything that is no failpoint, since a test would
 * then test nothing.
 */
export function parseFailpoint(text: string | undefined): FailpointSpec | undefined {
  if (text === undefined) return undefined;
  const [name, count = '1', role, ...more] = text.split(':');
  const known = FAILPOINTS.find((each) => each === name);
  const isRole = role === undefined || role === 'leader' || role === 'follower';
  if (known === undefined || !/^[1-9]\d{0,5}$/.test(count) || !isRole || more.length > 0) {
    throw usageError(
      `${FAILPOINT_VARIABLE}: '${text}' is not a failpoint`,
      `it is for tests and kills the server: unset it, or write NAME[:COUNT[:leader|follower]]; names are ${FAILPOINTS.join(', ')}`,
    );
  }
  return { name: known, count: Number(count), role };
}

/** Calls `die` at the pass that `spec` names. */
export function failpointOf(spec: FailpointSpec, isLeader: () => boolean, die: () => void): Failpoint {
  let passed = 0;
  return (name) => {
    if (name !== spec.name) return;
    if (spec.role !== undefined && (spec.role === 'leader') !== isLeader()) return;
    passed++;
    if (passed === spec.count) die();
  };
}
