/** Patterns of KEYS and SCAN: `*`, `?`, `[a-z]`, `[^a]`, and `\` before a literal byte. */
export type Matcher = (key: Uint8Array) => boolean;

type Token = 'any' | ((byte: number) => boolean);

const STAR = 0x2a;
const QUESTION = 0x3f;
const OPEN = 0x5b;
const CLOSE = 0x5d;
const CARET = 0x5e;
const BACKSLASH = 0x5c;
const DASH = 0x2d;

const literal =
  (wanted: number): Token =>
  (byte) =>
    byte === wanted;

export function globMatcher(pattern: Uint8Array): Matcher {
  const tokens: Token[] = [];
  for (let i = 0; i < pattern.length; i++) {
    const byte = pattern[i] as number;
    if (byte === STAR) {
      if (tokens.at(-1) !== 'any') tokens.push('any');
    } else if (byte === QUESTION) tokens.push(() => true);
    else if (byte === OPEN) {
      const set = classAt(pattern, i + 1);
      tokens.push(set.token);
      i = set.end;
    } else {
      tokens.push(literal(byte === BACKSLASH && i + 1 < pattern.length ? (pattern[++i] as number) : byte));
    }
  }
  return (key) => matches(tokens, key);
}

/** `end` is the position of the closing bracket. Without one, the class ends with the pattern. */
function classAt(pattern: Uint8Array, start: number): { readonly token: Token; readonly end: number } {
  const negated = pattern[start] === CARET;
  const ranges: (readonly [number, number])[] = [];
  let i = negated ? start + 1 : start;
  for (; i < pattern.length && pattern[i] !== CLOSE; i++) {
    if (pattern[i] === BACKSLASH && i + 1 < pattern.length) i++;
    const from = pattern[i] as number;
    let to = from;
    if (pattern[i + 1] === DASH && i + 2 < pattern.length && pattern[i + 2] !== CLOSE) {
      to = pattern[i + 2] as number;
      i += 2;
    }
    ranges.push([Math.min(from, to), Math.max(from, to)]);
  }
  const token = (byte: number): boolean =>
    ranges.some(([low, high]) => byte >= low && byte <= high) !== negated;
  return { token, end: i };
}

/**
 * After a mismatch, only the last star takes one byte more. So the time is bounded by the product
 * of both lengths.
 */
function matches(tokens: readonly Token[], key: Uint8Array): boolean {
  let at = 0;
  let token = 0;
  let star = -1;
  let starAt = 0;
  while (at < key.length) {
    const expected = tokens[token];
    if (expected === 'any') {
      star = token++;
      starAt = at;
    } else if (expected?.(key[at] as number) === true) {
      token++;
      at++;
    } else if (star >= 0) {
      token = star + 1;
      at = ++starAt;
    } else return false;
  }
  while (tokens[token] === 'any') token++;
  return token === tokens.length;
}
