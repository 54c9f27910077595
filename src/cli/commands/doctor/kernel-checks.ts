/** What docs/reference/kernels.md says, for one kernel. */
import os from 'node:os';
import semver from 'semver';
import { decideFuseblk, type FuseblkDecision } from '../../../../mount/devfuse/fuseblk.ts';
import { type Finding, ok, warning } from '../../../admin/health/finding.ts';

export const TRIED_KERNELS: readonly string[] = ['5.10', '6.1', '6.18', '7.3'];

export interface KernelDifference {
  /** The first series without the difference. */
  readonly before: string;
  readonly what: string;
}

export const KERNEL_DIFFERENCES: readonly KernelDifference[] = [
  { before: '5.10', what: 'RingFS refuses to mount' },
  { before: '5.13', what: 'access lists are neither shown nor enforced' },
  { before: '6.1', what: 'O_TMPFILE is refused' },
  { before: '6.6', what: 'appends of other mounts can split one with O_RDWR, and statx shows no birth time' },
  { before: '6.16', what: 'a rename after munmap can overtake pages of the map, unless msync was called' },
  { before: '6.18', what: 'mounts are synchronous by default, so small files are slower' },
];

const SEE = 'see docs/reference/kernels.md';

/** `release` is what uname -r prints. A distribution may have added later features. */
export function kernelFindings(release: string, fuseblk: FuseblkDecision): readonly Finding[] {
  const version = semver.coerce(release);
  if (version === null) return [warning(`the version of Linux ${release} is unknown`, SEE)];
  const series = `${version.major}.${version.minor}`;
  const tried = TRIED_KERNELS.includes(series)
    ? `RingFS was tried on ${series}`
    : `RingFS was not tried on ${series}, but on ${TRIED_KERNELS.join(', ')}`;
  const differences = KERNEL_DIFFERENCES.filter(({ before }) => semver.lt(version, `${before}.0`));
  const type = fuseblk.isChosen ? 'fuseblk.ringfs' : 'fuse.ringfs';
  return [
    ok(`Linux ${release}: ${tried}`),
    ...differences.map(({ before, what }) => warning(`before Linux ${before}, ${what}`, SEE)),
    ok(`the default type of a mount is ${type}, because ${fuseblk.reason}`),
  ];
}

export function ownKernelFindings(): readonly Finding[] {
  if (process.platform !== 'linux') return [warning(`RingFS was not tried on ${os.type()}`, SEE)];
  return kernelFindings(os.release(), decideFuseblk());
}
