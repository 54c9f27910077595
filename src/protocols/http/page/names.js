// @ts-check
/** Names and paths that the user types. */
import { encodeText, question } from './dom.js';

const NAME_BYTES_MAX = 255;

/**
 * Why a name is refused. Empty if it is good.
 * @param {string} name
 */
export function problemOfName(name) {
  if (/^[\s\p{Cf}]*$/u.test(name)) return 'A name needs more than spaces.';
  if (name.includes('/')) return 'A name cannot contain a slash.';
  if (name === '.' || name === '..') return 'The names “.” and “..” are reserved.';
  return new TextEncoder().encode(name).length > NAME_BYTES_MAX ? 'This name is too long.' : '';
}

/**
 * The percent-encoded path of a typed folder. Without a slash at its start, it begins in `folder`.
 * @param {string} typed
 * @param {string} folder percent-encoded
 */
export function typedFolder(typed, folder) {
  const names = typed.startsWith('/') ? [] : folder.split('/').filter((name) => name !== '');
  for (const name of typed.split('/')) {
    if (name === '..') names.pop();
    else if (name !== '' && name !== '.') names.push(encodeText(name));
  }
  return ['', ...names, ''].join('/');
}

/**
 * Asks again, with the reason and with what was typed, until `problemOf` finds nothing wrong.
 * Undefined if the user cancels.
 * @param {import('./dom.js').Question} wanted
 * @param {(typed: string) => string | Promise<string>} problemOf
 */
export async function askUntilGood(wanted, problemOf) {
  for (let asked = wanted; ; ) {
    const typed = await question(asked);
    if (typeof typed !== 'string') return undefined;
    const problem = await problemOf(typed);
    if (problem === '') return typed;
    asked = { ...wanted, name: typed, problem };
  }
}
