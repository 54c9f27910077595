/** Text files that people write, in the encodings and with the line ends that their editors use. */

import { utf8, utf16be, utf16le, utf32be, utf32le } from 'iconv-lite/codecs';

/** The message gives the cause and the remedy. It has no file name and nothing of the content. */
export class TextFileError extends Error {
  override readonly name = 'TextFileError';
}

/** Stands for bytes that cannot be decoded, in lines that may have them. */
export const UNDECODED = '\ufffd';

/** The byte order mark of UTF-32LE begins with that of UTF-16LE, so it comes first. */
const MARKED = [utf32le, utf32be, utf16le, utf16be];

/**
 * CR LF, or CR alone. A CR before `]` or before CR LF is content: the usual ignore patterns for
 * macOS name the file `Icon\r` in these two ways.
 */
const LINE_END = /\r\n|\r(?!\r\n|\])/g;

const isComment = (line: string): boolean => line.trimStart().startsWith('#');

/** UTF-8, or the encoding that the byte order mark names. With `fatal`, bad bytes are an error. */
export function decodeText(bytes: Uint8Array, options?: { readonly fatal: boolean }): string {
  const named = MARKED.find((codec) => codec.encode('\ufeff').every((byte, at) => byte === bytes[at]));
  return (named ?? utf8).decode(bytes, options);
}

/**
 * The text of a file, with LF as its line end and without byte order marks. Throws TextFileError.
 * Only lines that `isUnused` accepts may have UNDECODED. By default these are comments.
 */
export function decodeTextFile(bytes: Uint8Array, isUnused: (line: string) => boolean = isComment): string {
  // Files that were joined have a mark at the start of each part. DOS ends a file with Ctrl-Z.
  const whole = decodeText(bytes)
    .replace(LINE_END, '\n')
    .replace(/^\ufeff+/gm, '');
  const text = whole.endsWith('\x1a') ? whole.slice(0, -1) : whole;
  const refuse = (test: (line: string) => boolean, problem: string): void => {
    const index = text.split('\n').findIndex(test);
    if (index >= 0) throw new TextFileError(`line ${index + 1} ${problem}; save it as plain text in UTF-8`);
  };
  refuse(
    (line) => line.includes('\0'),
    'has a NUL byte, so it is binary, or UTF-16 without a byte order mark',
  );
  // `echo x >> FILE` adds UTF-8. Read as UTF-16, its LF is a half of the last character.
  if (bytes.at(-1) === 0x0a && !text.endsWith('\n')) {
    throw new TextFileError('it begins as UTF-16 and goes on otherwise; save it as plain text in UTF-8');
  }
  refuse((line) => line.includes(UNDECODED) && !isUnused(line), 'is neither UTF-8 nor UTF-16');
  return text;
}
