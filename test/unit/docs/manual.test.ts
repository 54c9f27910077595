/** What a reader who follows the manual relies on. links.test.ts checks the links. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { describe, it } from 'node:test';
import type { CommandUnknownOpts as Command } from 'commander';
import { CLUSTER_FLAGS } from '../../../src/base/leading-options.ts';
import { VERSION } from '../../../src/base/version.ts';
import { program } from '../../../src/cli/program.ts';
import { MOUNT_OPTIONS } from '../../../src/daemon/mount/options/table.ts';
import { stepsOf, textOf } from '../../support/manual.ts';
import { REPOSITORY } from '../../support/releases/fixtures.ts';

const pagesIn = (folder: string): string[] =>
  readdirSync(`${REPOSITORY}/${folder}`)
    .filter((name) => name.endsWith('.md'))
    .map((name) => `${folder}/${name}`);

const UPGRADING = 'docs/operate/upgrading.md';
const TASKS = ['README.md', ...pagesIn('docs/start'), ...pagesIn('docs/operate')];
const PAGES = [...TASKS, ...pagesIn('docs/reference'), 'SECURITY.md', 'SEMANTICS.md'];

const without = (pages: readonly string[], ...others: string[]): string[] =>
  pages.filter((page) => !others.includes(page));

const found = (pages: readonly string[], pattern: RegExp): string[] =>
  pages.flatMap((page) => Array.from(textOf(page).matchAll(pattern), ([text]) => `${page}: ${text}`));

/** The words after `ringfs` of each command in the blocks and code spans of a text. */
function commandsIn(text: string): string[][] {
  const code = text.replaceAll('\\\n', ' ').match(/^```.*?^```|^ {4}[^\n]*|`[^`]+`/gms) ?? [];
  const start = /(?:^ *|^`|[#$|] |&& |until |-- |[.\d]\/)ringfs ([a-z-][^`\n#|>;&]*)/gm;
  return code
    .map((part) => (part.startsWith('```') ? part : part.replace(/\n */g, ' ')))
    .flatMap((part) => Array.from(part.matchAll(start), ([, rest]) => rest!.trim().split(/ +/)));
}

const MOUNT_OPTION_NAMES = MOUNT_OPTIONS.flatMap(({ forms }) => forms.map((form) => form.split('=')[0]));

/** The words of a command line that the program does not know. */
function unknownWords(root: Command, words: readonly string[]): string[] {
  const rest = [...words];
  while ((CLUSTER_FLAGS as readonly string[]).includes(rest[0] ?? '')) rest.splice(0, 2);
  let command = root;
  while (command.commands.length > 0 && /^[a-z]/.test(rest[0] ?? '') && rest[0] !== 'help') {
    const name = rest.shift()!;
    const next = command.commands.find((each) => each.name() === name);
    if (next === undefined) return [name];
    command = next;
  }
  // A group may have a default command, as `mirror` has.
  const known = [command, ...command.commands].flatMap(({ options }) => options.map(({ long }) => long));
  const flags = rest.filter((word) => /^--\w/.test(word) && word !== '--help' && !known.includes(word));
  const options = command.name() === 'mount' && rest.includes('-o') ? rest[rest.indexOf('-o') + 1]! : '';
  const names = options.match(/(?<=^|,)[\w-]+/g) ?? [];
  return [...flags, ...names.filter((name) => !MOUNT_OPTION_NAMES.includes(name))];
}

describe('the commands of the manual', () => {
  const root = program();
  const mistakesIn = (text: string): string[] =>
    commandsIn(text).flatMap((words) => unknownWords(root, words));

  it('exist, with their flags and mount options', () => {
    assert.ok(PAGES.flatMap((page) => commandsIn(textOf(page))).length > 300);
    assert.deepEqual(
      PAGES.flatMap((page) => mistakesIn(textOf(page)).map((word) => `${page}: ${word}`)),
      [],
    );
  });

  it('are found in each kind of code', () => {
    const text = [
      'Run `ringfs quota\nshow`, or `ringfs status --check`.',
      '    ringfs mount host1:7400 /mnt/ringfs \\\n      -o hard,intr',
      '```console\nhost1# ringfs fsck --quick\nringfs: no such flag\n```',
    ].join('\n\n');
    assert.deepEqual(mistakesIn(text), ['show', 'intr', '--quick']);
  });

  it('run on the machines that the manual introduces', () => {
    const machines = new Set(PAGES.flatMap(stepsOf).map(({ machine }) => machine));
    const introduction = textOf('docs/start/concepts.md');
    assert.ok(machines.size > 1);
    assert.deepEqual(
      [...machines].filter((machine) => !introduction.includes(`\`${machine}\``)),
      [],
    );
  });
});

describe('the pages of the manual', () => {
  it('use the same paths', () => {
    const others = /\/mnt\/ring(?!fs)\w*|\/etc\/ringfs\.\w+|(?:--key |key=)cluster\.key/g;
    assert.deepEqual(found(PAGES, others), []);
  });

  it('mount with a client key in their examples', () => {
    assert.deepEqual(found(TASKS, /key=\S*cluster\.key/g), []);
  });

  it('name earlier releases only on the page on upgrading', () => {
    const releases = found(without(PAGES, UPGRADING), /(?<![\d.])0\.\d+\.0(?!\.?\d)|bfeb8cb/g);
    assert.deepEqual(
      releases.filter((each) => !each.endsWith(` ${VERSION}`)),
      [],
    );
  });

  it('need no page of the internals for a task', () => {
    // This page lists figures, and links to the mechanisms behind them.
    const tasks = without(TASKS, 'docs/operate/sizing.md');
    assert.deepEqual(found(tasks, /internals\/[\w.-]+/g), []);
  });
});
