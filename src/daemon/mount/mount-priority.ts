import { constants, getPriority, setPriority } from 'node:os';
import type { Logger } from '../../ports/logger.ts';

/**
 * Lets the thread that answers the kernel run before other work, because programs wait for it with
 * each call. A priority that the user has chosen with nice(1) stays.
 */
export function raisePriority(logger: Logger): void {
  if (getPriority() !== constants.priority.PRIORITY_NORMAL) return;
  try {
    setPriority(constants.priority.PRIORITY_HIGH);
  } catch (error) {
    logger.debug({ err: error }, 'the mount keeps the normal priority; raising it needs CAP_SYS_NICE');
  }
}
