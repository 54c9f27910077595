import { readFileSync } from 'node:fs';
import { ancestorsOf } from './core-limit.ts';
import { ifReadable, readProc } from './if-readable.ts';

/** NaN if the file is missing, or says `max`. */
const numberIn = (file: string): number =>
  Number.parseInt(ifReadable(() => readFileSync(file, 'utf8')) ?? '', 10);

/** The `pids.max` that keeps this process from starting another one now (cgroups(7)). */
export function exhaustedProcessLimit(pid: number): string | undefined {
  const groups = [...readProc(`${pid}/cgroup`).matchAll(/^\d+:(pids|):(\/.*)$/gm)].flatMap(
    ([, controller, group = '']) =>
      ancestorsOf(group).map((each) => `/sys/fs/cgroup${controller && '/pids'}${each}`),
  );
  const full = groups.find((group) => numberIn(`${group}/pids.current`) >= numberIn(`${group}/pids.max`));
  return full && `${full}/pids.max`;
}
