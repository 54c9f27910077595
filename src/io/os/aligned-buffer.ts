/** Of offsets, lengths and memory in direct I/O. It is the largest sector of common disks. */
export const ALIGNMENT_BYTES = 4096;
const WASM_PAGE_BYTES = 65_536;

/** The types of Node.js lack it. It is missing with `--jitless`. */
declare const WebAssembly: { Memory: new (size: { initial: number }) => { buffer: ArrayBuffer } };

/**
 * The only memory in JavaScript that is known to begin at a page is that of WebAssembly. `bytes` is
 * a multiple of 64 KiB.
 */
export function alignedBuffer(bytes: number): Uint8Array | undefined {
  try {
    return new Uint8Array(new WebAssembly.Memory({ initial: bytes / WASM_PAGE_BYTES }).buffer);
  } catch {
    return undefined; // it reserves several GiB of addresses, which `ulimit -v` may forbid
  }
}
