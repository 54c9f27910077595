/** Text files that people write, in the encodings and with the line ends that their editors use. */

import { toBinary } from './bytes.ts';

/** Pure and in every engine, but not in the types of the language. */
declare const TextDecoder: new (
  label: 'utf-8',
  options: { readonly fatal: boolean },
) => { decode(bytes: Uint8Array): string };

/** The message gives the cause and the remedy. It has no file name and nothing of the content. */
export class TextFileError extends Error {
  override readonly name = 'TextFileError';
}

/** The file is a document of a word processor. */
export class NotTextError extends TextFileError {}

/** Stands for bytes that are not UTF-8, in lines that may have them. */
export const UNDECODED = '\ufffd';

const REMEDY = 'save it as plain text in UTF-8';

/** First bytes of what a word processor saves instead of text. */
const DOCUMENTS: readonly (readonly [start: string, kind: string])[] = [
  ['{\\rtf', 'rich text (RTF)'],
  ['PK\x03\x04', 'a ZIP archive or an office document'],
  ['\xd0\xcf\x11\xe0', 'an office document'],
  ['%PDF-', 'a PDF document'],
];

interface WideEncoding {
  readonly unitBytes: 2 | 4;
  readonly littleEndian: boolean;
}

/** The mark of UTF-32LE begins with that of UTF-16LE, so it comes first. */
const WIDE_MARKS: readonly (readonly [mark: string, WideEncoding])[] = [
  ['\xff\xfe\0\0', { unitBytes: 4, littleEndian: true }],
  ['\0\0\xfe\xff', { unitBytes: 4, littleEndian: false }],
  ['\xff\xfe', { unitBytes: 2, littleEndian: true }],
  ['\xfe\xff', { unitBytes: 2, littleEndian: false }],
];

/**
 * CR LF, or CR alone. A CR before `]` or before CR LF is content: the usual ignore patterns for
 * macOS name the file `Icon\r` in these two ways.
 */
const LINE_END = /\r\n|\r(?!\r\n|\])/g;

const isComment = (line: string): boolean => line.trimStart().startsWith('#');

/**
 * The text of a file in UTF-8, UTF-16 or UTF-32, with LF as its line end and without byte order
 * marks. Throws TextFileError.
 *
 * A legacy encoding such as Windows-1252 cannot be recognised, so bytes that are not UTF-8 are an
 * error. In a line that `isUnused` accepts, they become UNDECODED. By default these are comments.
 */
export function decodeTextFile(bytes: Uint8Array, isUnused: (line: string) => boolean = isComment): string {
  const start = toBinary(bytes.subarray(0, 8));
  const document = DOCUMENTS.find(([magic]) => start.startsWith(magic));
  if (document !== undefined) throw new NotTextError(`it is ${document[1]}; ${REMEDY}`);
  const wide = WIDE_MARKS.find(([mark]) => start.startsWith(mark))?.[1] ?? unmarkedUtf16(bytes);
  const raw = wide === undefined ? decodeUtf8(bytes, false) : decodeWide(bytes, wide);
  // Files that were joined have a mark at the start of each part. DOS ends a file with Ctrl-Z.
  const text = raw.replace(LINE_END, '\n').replace(/^\ufeff+/gm, '');
  const lines = (text.endsWith('\x1a') ? text.slice(0, -1) : text).split('\n');
  const refuse = (test: (line: string) => boolean, problem: string): void => {
    const index = lines.findIndex(test);
    if (index >= 0) throw new TextFileError(`line ${index + 1} ${problem}; ${REMEDY}`);
  };
  refuse((line) => line.includes('\0'), 'has a NUL byte, so the file is binary or mixes UTF-16 with UTF-8');
  if (wide === undefined && !isUtf8(bytes)) {
    refuse((line) => line.includes(UNDECODED) && !isUnused(line), 'is neither UTF-8 nor UTF-16');
  }
  return lines.join('\n');
}

const decodeUtf8 = (bytes: Uint8Array, fatal: boolean): string =>
  new TextDecoder('utf-8', { fatal }).decode(bytes);

function isUtf8(bytes: Uint8Array): boolean {
  try {
    decodeUtf8(bytes, true);
    return true;
  } catch {
    return false;
  }
}

/** In UTF-16, each ASCII character has a zero byte on the same side. Most characters are ASCII. */
function unmarkedUtf16(bytes: Uint8Array): WideEncoding | undefined {
  const zerosAt = (side: number): number => bytes.filter((byte, at) => byte === 0 && at % 2 === side).length;
  const [even, odd] = [zerosAt(0), zerosAt(1)];
  const units = bytes.length / 2;
  // A file that begins in UTF-8 and goes on in UTF-16 has no zero in its first unit.
  if (bytes[1] === 0 && odd > units / 2 && even < units / 8) return { unitBytes: 2, littleEndian: true };
  if (bytes[0] === 0 && even > units / 2 && odd < units / 8) return { unitBytes: 2, littleEndian: false };
  return undefined;
}

function decodeWide(bytes: Uint8Array, { unitBytes, littleEndian }: WideEncoding): string {
  const damaged = (): TextFileError =>
    new TextFileError(`it begins as UTF-${unitBytes * 8}, but is cut off or goes on otherwise; ${REMEDY}`);
  if (bytes.length % unitBytes !== 0) throw damaged();
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let text = '';
  for (let at = 0; at < bytes.length; at += unitBytes) {
    const unit = unitBytes === 2 ? view.getUint16(at, littleEndian) : view.getUint32(at, littleEndian);
    if (unit > 0x10ffff) throw damaged();
    text += String.fromCodePoint(unit);
  }
  // `echo x >> FILE` adds UTF-8. Read as UTF-16, its LF is a half of the last character.
  const appended = bytes.at(-1) === 0x0a && !text.endsWith('\n');
  if (appended || /\p{Surrogate}/u.test(text)) throw damaged();
  return text;
}
