import { decodeTextFile, TextFileError } from '../../base/text-file.ts';
import { KeyError } from './key-error.ts';

/**
 * The text of a key file without comments and without blanks around its lines. The lines keep their
 * numbers. Keys are ASCII and have no `#`, so no key changes. Throws KeyError.
 */
export function keyTextOf(bytes: Uint8Array): string {
  try {
    const lines = decodeTextFile(bytes, () => true).split('\n');
    return lines.map((line) => line.replace(/#.*/s, '').trim()).join('\n');
  } catch (error) {
    throw error instanceof TextFileError ? new KeyError(error.message) : error;
  }
}

/** Files that people give instead of a key, and ways in which copying damages one. */
const CAUSES: readonly (readonly [sign: RegExp, cause: string])[] = [
  [/^\s*$/, 'it is empty'],
  [/rfs1\./, "it has text before 'rfs1.'; a key stands alone on its line, without quotes"],
  [/^rfi1-/m, 'it has an invitation, and no key; redeem it with: ringfs join [DIR] <FILE'],
  [/^rft1\./m, 'it has a token for gateways, and no key; make one with: ringfs client add NAME'],
  [/^\s*rfsc1\.\S*\s*$/, 'it has only the content key, and not the key of the cluster or of a client'],
  [/OPENSSH|^ssh-/m, 'it is a key of SSH'],
  [/-----BEGIN[^-]*-----(?![^-]*-----END)/, 'a PEM block is cut off or changed'],
  [/^(?![\s\S]*PRIVATE KEY)[\s\S]*-----BEGIN/, 'it has certificates, but no private key'],
  [/-----BEGIN/, 'it has no certificate that ringfs client add has made'],
];

/** Why `text` is neither kind of key. It repeats nothing of the text, which may be a secret. */
export const whyNoKey = (text: string): string =>
  CAUSES.find(([sign]) => sign.test(text))?.[1] ??
  "the key of a cluster begins with 'rfs1.', that of a client with '-----BEGIN', and it has neither";
