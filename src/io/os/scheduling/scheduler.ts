import { ownFunction } from '../own-functions.ts';

/** Policies of sched(7). */
export const SCHED_OTHER = 0;
export const SCHED_IDLE = 5;
/** In place of the id of a thread. */
export const THIS_THREAD = 0;

/** A mask for 8,192 CPUs, the most that Linux can be built for. */
export const MASK_BYTES = 1024;

/** System calls that Node.js lacks. */
export interface Scheduler {
  policyOf(thread: number): number;
  /** Keeps the nice value. False if the kernel refuses. */
  setPolicy(thread: number, policy: number): boolean;
  yield(): void;
  /** The CPU of this thread. */
  cpu(): number;
  /** Reads the CPUs on which a thread may run. False if the kernel refuses. */
  getMask(thread: number, mask: Uint8Array): boolean;
  /** Returns once the thread is on one of these CPUs. False if the kernel refuses. */
  setMask(thread: number, mask: Uint8Array): boolean;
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
  return {
    policyOf: (thread) => getPolicy(thread) as number,
    setPolicy: (thread, policy) => setPolicy(thread, policy, noPriority) === 0,
    yield: () => void yieldCpu(),
    cpu: () => getCpu() as number,
    getMask: (thread, mask) => getMask(thread, mask.length, mask) === 0,
    setMask: (thread, mask) => setMask(thread, mask.length, mask) === 0,
  };
}
