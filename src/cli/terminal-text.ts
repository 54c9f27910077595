/** Names and other texts of users could move the cursor of a terminal, recolour it or add lines. */

/** Control characters, separators of lines, and the marks that reorder text. */
const UNSAFE = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;
/** JSON.stringify escapes only the control characters below U+0020. */
const UNSAFE_IN_JSON = /[\u007f-\u009f\u2028-\u202e\u2066-\u2069]/gu;

/** One line for people, with `?` for each unsafe character. */
export const printable = (text: string): string => text.replace(UNSAFE, '?');

/** For a message whose own lines are kept. */
export const printableLines = (text: string): string => text.split('\n').map(printable).join('\n');

/** A line of standard output. A program that reads it gets the exact text. */
export const shown = (text: string, terminal = process.stdout.isTTY): string =>
  terminal ? printable(text) : text;

/** JSON of the same value as JSON.stringify gives. */
export const jsonText = (value: unknown, indent?: number): string =>
  JSON.stringify(value, null, indent).replace(
    UNSAFE_IN_JSON,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
