import { readFileSync } from 'node:fs';
import path from 'node:path';
import { ifReadable } from './if-readable.ts';

const readIfThere = (file: string): string => ifReadable(() => readFileSync(file, 'utf8')) ?? '';

/**
 * The cores that the CPU quotas of this process allow, or infinity (cgroups(7)).
 * `os.availableParallelism` misses quotas on Node.js 20, and many of version 1.
 */
export function coreLimit(read = readIfThere): number {
  const limits = [...read('/proc/self/cgroup').matchAll(/^\d+:([^:]*):(\/.*)$/gm)].flatMap(
    ([, controllers = '', group = '']) =>
      // A container may see its own group as the root. The limit of an ancestor holds too.
      ancestorsOf(group).map((folder) => {
        if (controllers === '') return ratioOf(read(`/sys/fs/cgroup${folder}/cpu.max`));
        if (!controllers.split(',').includes('cpu')) return Number.POSITIVE_INFINITY;
        const file = `/sys/fs/cgroup/cpu${folder}/cpu.cfs`;
        return ratioOf(`${read(`${file}_quota_us`)} ${read(`${file}_period_us`)}`);
      }),
  );
  return Math.min(...limits);
}

export const ancestorsOf = (group: string): string[] =>
  group === '/' ? [''] : [group, ...ancestorsOf(path.dirname(group))];

/** Of a quota and its period. Without a limit, the quota is `max` or -1. */
function ratioOf(text: string): number {
  const [quota = 0, period = 0] = text.trim().split(/\s+/).map(Number);
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY;
}
