import { readProc } from './if-readable.ts';
import { ownFunction } from './own-functions.ts';

/** On x86-64, V8 proposes a random address below this one for each page of its heap. */
const HINTS_END = 2 ** 46;
/** Lower addresses stay free, because the heap of malloc(3) may grow there. */
const RESERVED_START = 2 ** 38;

const PROT_NONE = 0;
/** MAP_PRIVATE, MAP_ANONYMOUS and MAP_NORESERVE. Without MAP_FIXED, no mapping is replaced. */
const MAP_FLAGS = 0x2 | 0x20 | 0x4000;
const MAP_FAILED = -1;
const MADV_DONTDUMP = 16;

export interface AddressRange {
  readonly start: number;
  readonly end: number;
}

/** The parts of `within` that are not in `maps`, which has the format of proc_pid_maps(5). */
export function unmappedRanges(maps: string, within: AddressRange): AddressRange[] {
  const ranges: AddressRange[] = [];
  let start = within.start;
  for (const [, from, to] of maps.matchAll(/^([0-9a-f]+)-([0-9a-f]+) /gm)) {
    const end = Math.min(Number.parseInt(from!, 16), within.end);
    if (start < end) ranges.push({ start, end });
    start = Math.max(start, Number.parseInt(to!, 16));
  }
  if (start < within.end) ranges.push({ start, end: within.end });
  return ranges;
}

/**
 * Only x86 processors have the line `flags`. So this is false under qemu-user on other ones, which
 * may need memory for each reserved page. A limit on addresses would be used up by the reservation.
 */
export function mayReserveAddresses(): boolean {
  return (
    process.arch === 'x64' &&
    /^Max address space +unlimited /m.test(readProc('self/limits')) &&
    /^flags\s*:.* hypervisor\b/m.test(readProc('cpuinfo'))
  );
}

/**
 * Makes the later pages of V8's heap lie side by side. At random addresses each has page tables of
 * its own, and a virtual machine is slow to walk them. So this reserves all addresses that V8 can
 * propose, and the kernel chooses instead. The reservation takes no memory.
 */
export function keepHeapTogether(): void {
  if (!mayReserveAddresses()) return;
  const mmap = ownFunction('mmap', 'intptr_t', () => ['intptr_t', 'size_t', 'int', 'int', 'int', 'long']);
  const munmap = ownFunction('munmap', 'int', () => ['intptr_t', 'size_t']);
  const madvise = ownFunction('madvise', 'int', () => ['intptr_t', 'size_t', 'int']);
  if (!mmap || !munmap || !madvise) return;
  const hints = { start: RESERVED_START, end: HINTS_END };
  for (const { start, end } of unmappedRanges(readProc('self/maps'), hints)) {
    const address = Number(mmap(start, end - start, PROT_NONE, MAP_FLAGS, -1, 0));
    if (address === MAP_FAILED) return;
    // The address is another one if V8 has put a page into the range meanwhile.
    if (address === start) madvise(address, end - start, MADV_DONTDUMP);
    else munmap(address, end - start);
  }
}
