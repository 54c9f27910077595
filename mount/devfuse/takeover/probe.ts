import { ERRNO } from '../../../src/base/errno.ts';
import type { Device } from '../device.ts';
import { encodeError } from '../protocol/header.ts';

/**
 * Whether the kernel waits for the reply to a request that was read.
 *
 * Since Linux 4.20, requests have even numbers, and the next number is their interrupt's. This
 * answers the interrupt with EAGAIN (fuse_dev_do_write). The kernel gives ENOENT if the request is
 * not open, and EINVAL if it was not interrupted. Otherwise it sends the interrupt again. So a
 * successor also gets the interrupts that its predecessor has read.
 */
export function isOpenRequest(device: Pick<Device, 'writeReply'>, unique: number): boolean {
  if (unique === 0 || unique % 2 !== 0) return false;
  try {
    device.writeReply([encodeError(unique + 1, ERRNO.EAGAIN)]);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EINVAL';
  }
}
