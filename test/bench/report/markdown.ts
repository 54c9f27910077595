/** Pads the cells, so that the source is readable too. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((_, at) => Math.max(3, ...[head, ...rows].map((row) => row[at]!.length)));
  return [head, widths.map((width) => '-'.repeat(width)), ...rows]
    .map((row) => `| ${row.map((cell, at) => cell.padEnd(widths[at]!)).join(' | ')} |`)
    .join('\n');
}

/** Whole numbers from 10 on, and two significant digits below. */
export const digits = (value: number): string =>
  value >= 9.95 ? Math.round(value).toLocaleString('en-US') : value === 0 ? '0' : value.toPrecision(2);

/** Replaces what lies between `<!-- bench:NAME -->` and `<!-- /bench -->`, for each NAME. */
export function fill(page: string, parts: Readonly<Record<string, string>>): string {
  let filled = page;
  for (const [name, text] of Object.entries(parts)) {
    const marked = new RegExp(`(<!-- bench:${name} -->)(?:(?!<!--)[^])*(<!-- /bench -->)`);
    if (!marked.test(filled)) throw new Error(`the markers of bench:${name} are missing`);
    filled = filled.replace(marked, (_, start: string, end: string) => `${start}\n\n${text}\n\n${end}`);
  }
  return filled;
}
