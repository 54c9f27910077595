import { ownFunction } from '../own-functions.ts';

/** Policies of sched(7). */
export const SCHED_OTHER = 0;
export const SCHED_IDLE = 5;
/** In place of the id of a thread. */
export const THIS_THREAD = 0;

/** A mask for 8,192 CPUs, the most that Linux can be built for. */
const MASK_BYTES = 1024;

/** System calls that Node.js lacks. */
export interface Scheduler {
  policyOf(thread: number): number;
  /** Keeps the nice value. False if the kernel refuses. */
  setPolicy(thread: number, policy: number): boolean;
  yield(): void;
  /** Moves this thread to `cpu`, and leaves it free to move on. False if it may not run there. */
  moveTo(cpu: number): boolean;
}

/** Undefined on other systems than Linux, or without the optional package koffi. */
export function linuxScheduler(): Scheduler | undefined {
  const bind = (name: string, ...parameters: string[]): ReturnType<typeof ownFunction> =>
    ownFunction(`sched_${name}`, 'int', () => parameters);
  const getPolicy = bind('getscheduler', 'int');
  const setPolicy = bind('setscheduler', 'int', 'int', 'void *');
  const getMask = bind('getaffinity', 'int', 'size_t', 'void *');
  const setMask = bind('setaffinity', 'int', 'size_t', 'void *');
  const getCpu = bind('getcpu');
  const yieldCpu = bind('yield');
  if (process.platform !== 'linux') return undefined;
  if (!getPolicy || !setPolicy || !getMask || !setMask || !getCpu || !yieldCpu) return undefined;
  /** struct sched_param. */
  const noPriority = Buffer.alloc(4);
  const allowed = Buffer.alloc(MASK_BYTES);
  const mask = Buffer.alloc(MASK_BYTES);
  return {
    policyOf: (thread) => getPolicy(thread) as number,
    setPolicy: (thread, policy) => setPolicy(thread, policy, noPriority) === 0,
    yield: () => void yieldCpu(),
    moveTo(cpu) {
      if (getCpu() === cpu) return true;
      if (getMask(THIS_THREAD, MASK_BYTES, allowed) !== 0) return false;
      const bit = (allowed[cpu >> 3] ?? 0) & (1 << (cpu & 7));
      if (bit === 0) return false;
      mask.fill(0)[cpu >> 3] = bit;
      if (setMask(THIS_THREAD, MASK_BYTES, mask) !== 0) return false;
      // A thread that had all CPUs gets all again, also those that its cpuset gains later.
      setMask(THIS_THREAD, MASK_BYTES, mask.fill(0xff));
      getMask(THIS_THREAD, MASK_BYTES, mask.fill(0));
      if (!mask.equals(allowed)) setMask(THIS_THREAD, MASK_BYTES, allowed);
      return true;
    },
  };
}
