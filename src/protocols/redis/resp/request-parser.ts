import { concatBytes } from '../../../base/bytes.ts';
import { ARGUMENTS_MAX, LINE_BYTES_MAX } from '../limits.ts';

/** The bytes are no request. The connection cannot go on, because the next request is not found. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError';
}

/** The name of a command and its arguments. */
export type Request = readonly Uint8Array[];

const CR = 0x0d;
const LF = 0x0a;
const STAR = 0x2a;
const DOLLAR = 0x24;

/** Parses requests of clients: arrays of bulk strings, and lines that people type. */
export class RequestParser {
  #parts: Uint8Array[] = [];
  #length = 0;
  /** With fewer bytes, the unfinished part of the request cannot be complete. */
  #wanted = 1;
  #buffer: Uint8Array = new Uint8Array(0);
  #at = 0;
  #arguments: Uint8Array[] = [];
  #argumentBytes = 0;
  #argumentsLeft = 0;
  /** Length of the next argument; undefined if its header has not arrived. */
  #bulkLength: number | undefined;
  #stopped = false;

  /** The last `push` ended before bytes that it refuses. The next one tries them again. */
  get stopped(): boolean {
    return this.#stopped;
  }

  /** Bytes that wait for the rest of a request. */
  get bufferedBytes(): number {
    return this.#length + this.#argumentBytes;
  }

  /**
   * Returns the requests that `data` completes. `requestBytesMax` limits the arguments of one
   * request. Throws ProtocolError, unless requests come before the error: see `stopped`.
   */
  push(data: Uint8Array, requestBytesMax: number): Request[] {
    this.#parts.push(data);
    this.#length += data.length;
    if (this.#length < this.#wanted) return [];
    this.#buffer = this.#parts.length === 1 ? data : concatBytes(this.#parts);
    this.#at = 0;
    this.#wanted = 1;
    const requests: Request[] = [];
    let at = 0;
    this.#stopped = false;
    try {
      // Each step consumes a line or an argument.
      while (this.#step(requests, requestBytesMax)) at = this.#at;
    } catch (thrown) {
      if (requests.length === 0) throw thrown;
      this.#at = at;
      this.#stopped = true;
    }
    const rest = this.#buffer.subarray(this.#at);
    this.#parts = rest.length === 0 ? [] : [rest];
    this.#length = rest.length;
    this.#buffer = rest;
    return requests;
  }

  /** False if more bytes are needed. */
  #step(requests: Request[], bytesMax: number): boolean {
    if (this.#bulkLength !== undefined) return this.#argument(requests, this.#bulkLength);
    const line = this.#line();
    if (line === undefined) return false;
    if (this.#argumentsLeft > 0) {
      if (line[0] !== DOLLAR) throw new ProtocolError("expected '$' and the length of an argument");
      const length = lengthOf(line, Math.max(0, bytesMax - this.#argumentBytes));
      if (length === undefined) throw new ProtocolError('invalid bulk length');
      this.#bulkLength = length;
    } else if (line[0] === STAR) {
      const count = lengthOf(line, ARGUMENTS_MAX);
      if (count === undefined) throw new ProtocolError('invalid multibulk length');
      this.#argumentsLeft = count;
    } else {
      const words = splitInline(line);
      if (words === undefined) throw new ProtocolError('unbalanced quotes in request');
      if (words.length > 0) requests.push(words);
    }
    return true;
  }

  #argument(requests: Request[], length: number): boolean {
    const end = this.#at + length;
    if (this.#buffer.length < end + 2) {
      this.#wanted = length + 2;
      return false;
    }
    if (this.#buffer[end] !== CR || this.#buffer[end + 1] !== LF) {
      throw new ProtocolError('an argument is longer than its length says');
    }
    // A copy, so that a short argument does not keep the whole buffer in memory.
    this.#arguments.push(new Uint8Array(this.#buffer.subarray(this.#at, end)));
    this.#argumentBytes += length;
    this.#at = end + 2;
    this.#bulkLength = undefined;
    if (--this.#argumentsLeft === 0) {
      requests.push(this.#arguments);
      this.#arguments = [];
      this.#argumentBytes = 0;
    }
    return true;
  }

  #line(): Uint8Array | undefined {
    const end = this.#buffer.indexOf(LF, this.#at);
    const length = (end < 0 ? this.#buffer.length : end) - this.#at;
    if (length > LINE_BYTES_MAX) throw new ProtocolError('too big request line');
    if (end < 0) return undefined;
    const line = this.#buffer.subarray(
      this.#at,
      this.#buffer[end - 1] === CR && end > this.#at ? end - 1 : end,
    );
    this.#at = end + 1;
    return line;
  }
}

/** The decimal number after the first byte; undefined if it is none or greater than `max`. */
function lengthOf(line: Uint8Array, max: number): number | undefined {
  if (line.length < 2 || line.length > 11) return undefined;
  let value = 0;
  for (const byte of line.subarray(1)) {
    if (byte < 0x30 || byte > 0x39) return undefined;
    value = value * 10 + byte - 0x30;
  }
  return value <= max ? value : undefined;
}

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
function splitInline(line: Uint8Array): Uint8Array[] | undefined {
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
