import { wordOf } from '../commands/arguments.ts';
import type { Request } from './request-parser.ts';

const WORDS: ReadonlySet<string> = new Set(['POST', 'HOST:']);
const WORD_BYTES_MAX = 5;

/**
 * Whether a request is a line of HTTP. A web page can make a browser send HTTP to this port, and
 * the lines of its body would run as commands. A browser sends one of these words before any body.
 * Redis closes the connection at the same two, in either case and also before AUTH.
 */
export const isHttp = ([name]: Request): boolean =>
  name !== undefined && name.length <= WORD_BYTES_MAX && WORDS.has(wordOf(name));
