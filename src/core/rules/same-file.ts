import { isRegular } from '../../base/posix.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';

export const hasSameCtime = (a: Attr, b: Attr): boolean =>
  a.ctimeSec === b.ctimeSec && a.ctimeNsec === b.ctimeNsec;

/** An mtime has the nanoseconds of the write, so another client does not hit upon the same one. */
export const hasSameContent = (a: Attr, b: Attr): boolean =>
  a.size === b.size && a.mtimeSec === b.mtimeSec && a.mtimeNsec === b.mtimeNsec;

/** Whether only compactions lie between two states of a regular file. */
export const isSameFile = (a: Attr, b: Attr): boolean =>
  isRegular(a) && hasSameCtime(a, b) && hasSameContent(a, b);
