const BOM = '\ufeff';
const crlf = (text: string): string => text.replaceAll('\n', '\r\n');
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

function utf32(text: string): Buffer {
  return Buffer.from(Uint32Array.from(text, (character) => character.codePointAt(0)!).buffer);
}

/** The bytes that editors and shells write for one text, by the name of the form. */
export const savedForms = (text: string): readonly (readonly [name: string, bytes: Buffer])[] => [
  ['UTF-8', Buffer.from(text)],
  ['UTF-8 with a mark', Buffer.from(BOM + text)],
  ['UTF-8 with two marks', Buffer.from(BOM + BOM + text)],
  ['CR LF', Buffer.from(crlf(text))],
  ['CR', Buffer.from(text.replaceAll('\n', '\r'))],
  ['Notepad', Buffer.from(BOM + crlf(text))],
  ['DOS', Buffer.from(`${crlf(text)}\x1a`)],
  ['PowerShell', utf16(BOM + crlf(text))],
  ['UTF-16BE', utf16(BOM + text).swap16()],
  ['UTF-32LE', utf32(BOM + text)],
  ['UTF-32BE', utf32(BOM + text).swap32()],
];
