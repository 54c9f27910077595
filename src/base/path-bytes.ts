import { concatBytes } from './bytes.ts';

const SLASH = Uint8Array.of(0x2f);

/** `/a/b`. Empty for the root. */
export const bytesOfNames = (names: readonly Uint8Array[]): Uint8Array =>
  concatBytes(names.flatMap((name) => [SLASH, name]));

/** The path of an entry of the directory `path`. */
export const pathBelow = (path: Uint8Array, name: Uint8Array): Uint8Array => concatBytes([path, SLASH, name]);
