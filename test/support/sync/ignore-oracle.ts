import { renameSync } from 'node:fs';
import type { Random } from '../../../src/base/random.ts';
import type { DiskLaptop } from './disk-laptop.ts';

const NAMES = [
  'a',
  'A',
  'b',
  'ab',
  'a.o',
  'A.O',
  'é',
  'à',
  'a b',
  'a ',
  '#a',
  '!a',
  '[a]',
  '*',
  '1',
  '-',
  'a\\',
  '...',
  '\ufeffa',
];
/** Two forms are matched otherwise than by git: an escaped slash, and `a**` before a slash. */
const PARTS = [
  '*',
  '*',
  '**',
  '?',
  '??',
  '*.o',
  'a*',
  '*b',
  '[ab]',
  '[!a]',
  '[^a]',
  '[a-c]*',
  '[[:upper:]]',
  '[[:digit:]]',
  '[é]',
  '[',
  '[]a]',
  '\\*',
  '\\#a',
  '\\!a',
  'a\\ ',
  '\\[a]',
  '***',
];

/**
 * Fills `count` directories of a laptop with random files and nested patterns. Returns the files
 * that git keeps, and those that a sync would send.
 */
export async function keptByBoth(
  laptop: DiskLaptop,
  random: Random,
  count: number,
): Promise<{ git: string[]; sync: string[] }> {
  const pick = (items: readonly string[]): string => items[random.below(items.length)]!;
  const part = (): string =>
    pick(random.below(2) === 0 ? PARTS : NAMES.filter((name) => !/[\\\ufeff]/.test(name)));
  const pattern = (): string =>
    pick(['', '', '!']) +
    pick(['', '', '', '/', '**/']) +
    Array.from({ length: random.below(4) === 0 ? 2 : 1 }, part).join('/') +
    pick(['', '', '', '/', '/**', ' ']);
  const ignoreFiles: string[] = [];
  const fill = (directory: string, depth: number): void => {
    if (depth === 0 || random.below(2) === 0) {
      laptop.write(
        `${directory}/.gitignore`,
        `${Array.from({ length: 1 + random.below(4) }, pattern).join('\n')}\n`,
      );
      ignoreFiles.push(`${directory}/.gitignore`);
    }
    for (const name of new Set(Array.from({ length: 5 }, () => pick(NAMES)))) {
      if (depth < 2 && random.below(3) === 0) fill(`${directory}/${name}`, depth + 1);
      else laptop.write(`${directory}/${name}`, '');
    }
  };
  for (let i = 0; i < count; i++) fill(`case-${i}`, 0);
  laptop.git('init', '-q', '--template=');
  const listed = laptop.git('ls-files', '-z', '--others', '--exclude-standard').split('\0');
  for (const name of ignoreFiles) {
    renameSync(laptop.at(name), laptop.at(name.replace(/gitignore$/, 'ringfsignore')));
  }
  const { steps } = await laptop.sync().compare();
  const sent = steps
    .filter((step) => step.action === 'upload' && step.local.type === 'file')
    .map(({ path }) => path);
  const ordinary = (paths: string[]): string[] =>
    paths.filter((path) => path.startsWith('case-') && !path.endsWith('ignore')).sort();
  return { git: ordinary(listed), sync: ordinary(sent) };
}
