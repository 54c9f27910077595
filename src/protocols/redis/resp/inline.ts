const ESCAPES: Readonly<Record<string, number>> = { n: 0x0a, r: 0x0d, t: 0x09, b: 0x08, a: 0x07 };

/** A word: a quoted text, or bytes without space. In double quotes, a backslash escapes. */
const WORD =
  /"((?:[^"\\]|\\[\s\S])*)"(?=[ \t-\r]|$)|'((?:[^'\\]|\\[\s\S])*)'(?=[ \t-\r]|$)|([^ \t-\r"'][^ \t-\r]*)/y;
/** Not `\s`, which also matches 0xA0. That byte is part of many letters in UTF-8. */
const SPACE = /[ \t-\r]/;

/**
 * Splits a line that a person typed, as redis-cli and the server do. Undefined if a quote is not
 * closed.
 */
export function splitInline(line: Uint8Array): Uint8Array[] | undefined {
  const text = Buffer.from(line).toString('latin1');
  const words: Uint8Array[] = [];
  for (let at = 0; ; ) {
    while (SPACE.test(text.charAt(at))) at++;
    if (at >= text.length) return words;
    WORD.lastIndex = at;
    const found = WORD.exec(text);
    if (found === null) return undefined;
    const [all, double, single, plain = ''] = found;
    const word = double === undefined ? (single?.replaceAll("\\'", "'") ?? plain) : unescaped(double);
    words.push(new Uint8Array(Buffer.from(word, 'latin1')));
    at += all.length;
  }
}

function unescaped(text: string): string {
  return text.replaceAll(/\\(?:x([0-9a-fA-F]{2})|([\s\S]))/g, (_all, hex?: string, letter = '') =>
    String.fromCharCode(hex === undefined ? (ESCAPES[letter] ?? letter.charCodeAt(0)) : parseInt(hex, 16)),
  );
}
