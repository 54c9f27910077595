import { spawnSync } from 'node:child_process';
import { availableParallelism } from 'node:os';

/** False if a process here can yield its CPU, as `CpuYielder` does. */
export function reasonNotToYield(): string | false {
  const isPrivileged = spawnSync('nice', ['-n', '-40', 'nice'], { encoding: 'utf8' }).stdout.trim() === '-20';
  return isPrivileged && availableParallelism() > 1 ? false : 'needs CAP_SYS_NICE and two CPUs';
}
