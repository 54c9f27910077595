import { callerStatus } from '../src/io/os/thread-status.ts';

/** The supplementary groups of a thread. A caller that /proc hides has none. */
export const callerGroups = (thread: number): readonly number[] => callerStatus(thread)?.groups ?? [];
