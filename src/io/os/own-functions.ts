import { createRequire } from 'node:module';
import type Koffi from 'koffi';

let koffi: typeof Koffi | undefined;

/** Throws if the optional package koffi, or its binary for this machine, is missing. */
export function loadKoffi(): typeof Koffi {
  koffi ??= createRequire(import.meta.url)('koffi') as typeof Koffi;
  return koffi;
}

/**
 * Binds a C function of this process, which has those of Node.js and of the C library. Undefined if
 * it lacks the function, or if the optional package koffi is missing.
 */
export function ownFunction(
  name: string,
  result: string,
  parameters: (koffi: typeof Koffi) => (string | ReturnType<typeof Koffi.pointer>)[],
): ((...values: unknown[]) => unknown) | undefined {
  try {
    const loaded = loadKoffi();
    return loaded.load(null).func(name, result, parameters(loaded));
  } catch {
    return undefined;
  }
}

/** The errno of the last call of such a function. */
export const ownErrno = (): number => koffi?.errno() ?? 0;
