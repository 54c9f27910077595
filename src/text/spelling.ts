import { distance } from 'fastest-levenshtein';

/** Names of options and keys as people type them. */

/** `log-level`, `log_level`, `logLevel` and `LOG_LEVEL` have the same form. */
const formOf = (name: string): string => name.toLowerCase().replaceAll(/[-_]/g, '');

/** The name of `known` that differs from `name` at most in dashes, underscores and case. */
export function spelledAs<T extends string>(name: string, known: Iterable<T>): T | undefined {
  return [...known].find((each) => formOf(each) === formOf(name));
}

/** Advice for a name that is not in `known`: the closest ones, or all if none is close. */
export function adviceFor(name: string, known: readonly string[], kind: string): string {
  const form = formOf(name);
  // A slip changes up to a third of the letters. `data-dir` and `password` are near misses too.
  const editsMax = Math.max(1, Math.ceil(form.length / 3));
  const edits = known.map((each) => distance(form, formOf(each)));
  const least = Math.min(...edits, editsMax);
  const overlaps = (each: string): boolean =>
    Math.min(form.length, each.length) >= 4 && (form.includes(formOf(each)) || formOf(each).includes(form));
  const nearest = known.filter((_, i) => edits[i] === least);
  const close = nearest.length > 0 ? nearest : known.filter(overlaps);
  return close.length > 0 ? `did you mean ${close.join(' or ')}?` : `known ${kind}: ${known.join(', ')}`;
}
