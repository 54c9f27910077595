/** How a question travels to the process of a mount. See docs/internals/past.md. */

/** The size of the buffer of the ioctl. Its number has 14 bits for the size. */
export const QUESTION_BUFFER_BYTES = 16_380;
/** The buffer has the length of its message in 32 bits, little-endian, and then the message. */
export const LENGTH_BYTES = 4;
export const MESSAGE_BYTES_MAX = QUESTION_BUFFER_BYTES - LENGTH_BYTES;

/** _IOWR('R', 0xf1, the buffer). It needs an open directory, and so the right to read that. */
export const QUESTION_IOCTL = (0xc000_0000 | (QUESTION_BUFFER_BYTES << 16) | 0x52f1) >>> 0;

/**
 * A short question may follow this prefix in the name of an extended attribute, in hexadecimal.
 * That needs only the rights of lstat(2).
 */
export const QUESTION_XATTR_PREFIX = 'system.ringfs.ask.';
