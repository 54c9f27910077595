/** Names and other texts of users could move the cursor of a terminal, recolour it or add lines. */

/** Control characters, separators of lines, and the marks that reorder text. */
const UNSAFE = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/** Puts `?` for each unsafe character that is not in `kept`. */
export const maskUnsafe = (text: string, kept = ''): string =>
  text.replace(UNSAFE, (character) => (kept.includes(character) ? character : '?'));

/** JSON of the same value. JSON.stringify escapes only the control characters below U+0020. */
export const escapeUnsafeInJson = (json: string): string =>
  json.replace(UNSAFE, (character) =>
    character < ' ' ? character : `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
